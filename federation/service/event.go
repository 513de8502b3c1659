package service

import (
	"time"

	"github.com/barrage-im/barrage/protocol/format/schedule"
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
