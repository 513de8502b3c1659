package service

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

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/schedule"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An AnnouncedEvent is an event for which the predictors provide capacity.
type AnnouncedEvent struct {
	schedule.Event

	Next    *Occurrence `json:"next,omitempty"`
	Problem string      `json:"problem,omitempty" doc:"why the stored event cannot be read; replace or remove it"`
}

// An Occurrence is the current or next occurrence of an event.
type Occurrence struct {
	Start time.Time `json:"start"`
	End   time.Time `json:"end"`
}

// OfEvent describes an event at a time.
func OfEvent(e schedule.Event, now time.Time) AnnouncedEvent {
	rule, err := e.Rule()
	if err != nil { // another version has stored it
		return AnnouncedEvent{Event: e, Problem: err.Error()}
	}
	out := AnnouncedEvent{Event: e}
	if next, ok := rule.Next(now); ok {
		out.Next = new(Occurrence(next))
	}
	return out
}

// ListEvents returns the events that apply to a region, or all if it is empty, by name. An event
// that cannot be decoded has only its name and its Problem.
func ListEvents(ctx context.Context, core rpc.OperatorClient, region string, now time.Time) ([]AnnouncedEvent, error) {
	res, err := core.GetAnnouncements(ctx, &rpc.StatusRequest{})
	if err != nil && status.Code(err) != codes.Unimplemented { // a cluster with an older node has no events
		return nil, err
	}

	events := []AnnouncedEvent{}
	for _, stored := range res.GetAnnouncements() {
		if e := decodeEvent(stored, now); region == "" || e.Region == "" || e.Region == region {
			events = append(events, e)
		}
	}
	return events, nil
}

// ReadEvent returns one event.
func ReadEvent(ctx context.Context, core rpc.OperatorClient, name string, now time.Time) (*AnnouncedEvent, error) {
	events, err := ListEvents(ctx, core, "", now)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(events, func(e AnnouncedEvent) bool { return e.Name == name })
	if i < 0 {
		return nil, protocol.Errorf(protocol.NotFound, "unknown event %.80q; events are removed when they are over", name)
	}
	return &events[i], nil
}

func decodeEvent(stored *rpc.Announcement, now time.Time) AnnouncedEvent {
	var details schedule.Details
	if err := json.Unmarshal([]byte(stored.GetDefinition()), &details); err != nil {
		return AnnouncedEvent{Event: schedule.Event{Name: stored.GetName()}, Problem: err.Error()}
	}
	return OfEvent(schedule.Event{Name: stored.GetName(), Details: details}, now)
}

// keepEnded is how long core keeps an event after its end, so that a wrong clock does not remove it early.
const keepEnded = time.Hour

var eventName = regexp.MustCompile(`^\w[-\w.:@]{0,127}$`)

// PutEvent announces an event, or replaces it. checkRegion returns an error for an unknown region.
func PutEvent(ctx context.Context, core rpc.OperatorClient, e schedule.Event, now time.Time, checkRegion func(string) error) (*AnnouncedEvent, error) {
	if !eventName.MatchString(e.Name) {
		return nil, ops.Usagef("name %.80q: use up to 128 letters, digits and -_.:@, and begin with a letter or digit", e.Name)
	}
	rule, err := e.Rule()
	if err != nil {
		return nil, &ops.UsageError{Err: err}
	}
	if _, ok := rule.Next(now); !ok {
		return nil, ops.Usagef("the event is already over; check its dates and its time zone, or remove it")
	}
	if e.Region != "" {
		if err := checkRegion(e.Region); err != nil {
			return nil, fmt.Errorf("region: %w", err)
		}
	}

	unnamed := e
	unnamed.Name = "" // the name is stored beside the definition
	definition, err := json.Marshal(unnamed)
	if err != nil {
		return nil, err
	}

	put := &rpc.Announce{Name: e.Name, Definition: string(definition)}
	if over, ends := rule.Over(); ends {
		put.KeepMs = uint64(over.Add(keepEnded).UnixMilli() - now.UnixMilli())
	}
	if err := eventError(core.SetAnnouncement(ctx, put)); err != nil {
		return nil, err
	}
	return new(OfEvent(e, now)), nil
}

// RemoveEvent removes an event.
func RemoveEvent(ctx context.Context, core rpc.OperatorClient, name string) error {
	if !utf8.ValidString(name) { // core may have any other name, also one that PutEvent refuses
		return protocol.Errorf(protocol.NotFound, "unknown event %.80q", name)
	}
	return eventError(core.DropAnnouncement(ctx, &rpc.RemoveAnnouncement{Name: name}))
}

// eventError returns the error or the refusal of a call that changes an event. Older core nodes lack these calls,
// which is reported as the conflict LevelTooLow.
func eventError(res *rpc.ControlResult, err error) error {
	if status.Code(err) == codes.Unimplemented {
		return conflictf(LevelTooLow, "announced events need level %d of the cluster", rpc.LevelAnnouncements)
	}
	return callError(res, err)
}
