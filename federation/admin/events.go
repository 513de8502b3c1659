package admin

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
)

type listEventsIn struct {
	Region string `query:"region" doc:"only return events that apply to this region"`
}

type eventList struct {
	Events []service.AnnouncedEvent `json:"events"`
}

func (a *API) listEvents(ctx context.Context, in *listEventsIn) (*eventList, error) {
	events, err := service.ListEvents(ctx, a.core, in.Region, time.Now())
	return &eventList{events}, err
}

type eventIn struct {
	Event string `path:"event" doc:"its name"`
}

func (a *API) showEvent(ctx context.Context, in *eventIn) (*service.AnnouncedEvent, error) {
	return service.ReadEvent(ctx, a.core, in.Event, time.Now())
}

type putEventIn struct {
	ID string `path:"event" doc:"its name: up to 128 letters, digits and -_.:@"`

	service.AnnouncedEvent // includes the computed field "next", so that the response to GET can be sent back
}

func (a *API) putEvent(ctx context.Context, in *putEventIn) (*service.AnnouncedEvent, error) {
	e := in.Event
	if e.Name != "" && e.Name != in.ID {
		return nil, rest.Invalid("name %.80q differs from the name in the path; leave it out", e.Name)
	}
	e.Name = in.ID
	return service.PutEvent(ctx, a.core, e, time.Now(), func(region string) error {
		_, err := find(a.cluster.Latest(), region)
		return err
	})
}

type removedEvent struct {
	Name string `json:"name"`
}

func (a *API) removeEvent(ctx context.Context, in *eventIn) (*removedEvent, error) {
	return &removedEvent{in.Event}, service.RemoveEvent(ctx, a.core, in.Event)
}
