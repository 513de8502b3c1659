package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/format/schedule"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// keepEnded is how long core keeps an event after its end, so that a wrong clock does not remove it early.
const keepEnded = time.Hour

var eventName = regexp.MustCompile(`^\w[-\w.:@]{0,127}$`)

// announced returns the events that core has, by name.
func (a *API) announced(ctx context.Context) ([]*rpc.Announcement, error) {
	res, err := a.core.GetAnnouncements(ctx, &rpc.StatusRequest{})
	if status.Code(err) == codes.Unimplemented { // a cluster with an older node has no events
		return nil, nil
	}
	return res.GetAnnouncements(), err
}

// detailsOf decodes a stored event. The result is empty if there is an error.
func detailsOf(stored *rpc.Announcement) (schedule.Details, error) {
	var d schedule.Details
	if err := json.Unmarshal([]byte(stored.GetDefinition()), &d); err != nil {
		return schedule.Details{}, err
	}
	return d, nil
}

// viewOf describes a stored event, also one that cannot be read.
func viewOf(stored *rpc.Announcement, now time.Time) service.AnnouncedEvent {
	d, err := detailsOf(stored)
	e := schedule.Event{Name: stored.GetName(), Details: d}
	if err != nil {
		return service.AnnouncedEvent{Event: e, Problem: err.Error()}
	}
	return service.OfEvent(e, now)
}

type listEventsIn struct {
	Region string `query:"region" doc:"only return events that apply to this region"`
}

type eventList struct {
	Events []service.AnnouncedEvent `json:"events"`
}

func (a *API) listEvents(ctx context.Context, in *listEventsIn) (*eventList, error) {
	events, err := a.announced(ctx)
	out, now := &eventList{Events: []service.AnnouncedEvent{}}, time.Now()
	for _, stored := range events {
		if e := viewOf(stored, now); in.Region == "" || e.Region == "" || e.Region == in.Region {
			out.Events = append(out.Events, e)
		}
	}
	return out, err
}

type eventIn struct {
	Event string `path:"event" doc:"its name"`
}

func (a *API) showEvent(ctx context.Context, in *eventIn) (*service.AnnouncedEvent, error) {
	events, err := a.announced(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(events, func(e *rpc.Announcement) bool { return e.GetName() == in.Event })
	if i < 0 {
		return nil, notFound("unknown event %.80q; events are removed when they are over", in.Event)
	}
	return new(viewOf(events[i], time.Now())), nil
}

type putEventIn struct {
	ID string `path:"event" doc:"its name: up to 128 letters, digits and -_.:@"`

	service.AnnouncedEvent // with next, so that the answer to GET can be sent back
}

func (a *API) putEvent(ctx context.Context, in *putEventIn) (*service.AnnouncedEvent, error) {
	e, now := in.Event, time.Now()
	switch {
	case !eventName.MatchString(in.ID):
		return nil, rest.Invalid("name %.80q: use up to 128 letters, digits and -_.:@, and begin with a letter or digit", in.ID)
	case e.Name != "" && e.Name != in.ID:
		return nil, rest.Invalid("name %.80q differs from the name in the path; leave it out", e.Name)
	}
	rule, err := e.Rule()
	if err != nil {
		return nil, rest.Invalid("%v", err)
	}
	if _, ok := rule.Next(now); !ok {
		return nil, rest.Invalid("the event is already over; check its dates and its time zone, or remove it")
	}
	if e.Region != "" {
		if _, err := a.showRegion(ctx, &regionIn{Region: e.Region}); err != nil {
			return nil, fmt.Errorf("region: %w", err)
		}
	}
	e.Name = ""
	definition, err := json.Marshal(e)
	if err != nil {
		return nil, err
	}
	put := &rpc.Announce{Name: in.ID, Definition: string(definition)}
	if over, ends := rule.Over(); ends {
		put.KeepMs = uint64(over.Add(keepEnded).UnixMilli() - now.UnixMilli())
	}
	e.Name = in.ID
	return new(service.OfEvent(e, now)), eventChanged(a.core.SetAnnouncement(ctx, put))
}

type removedEvent struct {
	Name string `json:"name"`
}

func (a *API) removeEvent(ctx context.Context, in *eventIn) (*removedEvent, error) {
	if !utf8.ValidString(in.Event) { // core may have a name that putEvent refuses
		return nil, notFound("unknown event %.80q", in.Event)
	}
	return &removedEvent{in.Event}, eventChanged(a.core.DropAnnouncement(ctx, &rpc.RemoveAnnouncement{Name: in.Event}))
}

// eventChanged is failure for a call that older core nodes do not have.
func eventChanged(res *rpc.ControlResult, err error) error {
	if status.Code(err) == codes.Unimplemented {
		return conflict("forbidden", "upgrade all core nodes, then see barrage core level", "announced events need level %d of the cluster", rpc.LevelAnnouncements)
	}
	return failure(res, err)
}
