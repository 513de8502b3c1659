// Package history records what the clients of a run saw, and checks Barrage's promises
// against it: messages have one order (C1), arrive exactly once without a silent gap
// (C2), and are not lost once acknowledged (C4); everybody agrees on who is in a room
// (C3). The constants of Promise describe each of them.
//
// It keeps every event, so that it can compare clients with each other and with the log,
// and show the evidence; the ledger of "barrage bench" only counts, for loads that are too
// large to record.
//
// The package does no I/O except through the readers and writers that it is given,
// and does not depend on how the history was recorded.
package history

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"
)

// Kind says what happened.
type Kind string

// The kinds, and the fields that each one needs in addition to At and Room.
const (
	Send    Kind = "send"    // Client, ID; recorded before the publish call
	Ack     Kind = "ack"     // Client, ID, Seq, Epoch; recorded after the call returned
	Refused Kind = "refused" // Client, ID; refused permanently: the message must not be in the log
	Unknown Kind = "unknown" // Client, ID; the outcome is not known

	Join      Kind = "join"      // Client; it starts to read the room again, from any position
	Reconnect Kind = "reconnect" // Client; for human readers only, since the promises hold across it
	Deliver   Kind = "deliver"   // Client, Epoch, Seq, ID
	Gap       Kind = "gap"       // Client, Epoch, First, Last, Reason
	End       Kind = "end"       // Client; it had time to receive everything

	Log   Kind = "log"   // Epoch, First, Last; the log as read after the run
	Final Kind = "final" // Epoch, Seq, ID; one message of that log

	Lost Kind = "lost" // Client, Queue, no Room; a webhook's events.lost: a gap in each room of the queue

	Enter  Kind = "enter"  // Client, User; a session, recorded before it joins
	Exit   Kind = "exit"   // Client; the session has left, or its client is gone
	Joined Kind = "joined" // Client, User; Client was told that the user has joined
	Left   Kind = "left"   // Client, User; Client was told that the user has left

	// Views of a room's members. Record them only when the observer, Client, had time to
	// learn of every Enter and Exit, and the leases of dead edges have ended.
	Listed  Kind = "listed"  // Client, User, Count of the user's sessions; one line of a list
	Roster  Kind = "roster"  // Client, Count of all sessions; the end of that list
	Counted Kind = "counted" // Client, Count of all sessions; a view without names
	Settled Kind = "settled" // Client; its view is the sum of its Joined and Left
)

// Event is one line of a history. At is a time in nanoseconds; the whole history uses one
// clock. ID identifies a message over all its retries: the publisher writes it into the
// message. Client names a publisher or a reader. The events of one client are in the
// order in which it saw them.
type Event struct {
	At     int64  `json:"at"`
	Kind   Kind   `json:"kind"`
	Client string `json:"client,omitempty"`
	Room   string `json:"room"`
	User   string `json:"user,omitempty"`
	Key    string `json:"key,omitempty"`
	ID     string `json:"id,omitempty"`
	Epoch  string `json:"epoch,omitempty"`
	Seq    uint64 `json:"seq,omitempty"`
	First  uint64 `json:"first,omitempty"`
	Last   uint64 `json:"last,omitempty"`
	Reason string `json:"reason,omitempty"`
	Count  uint64 `json:"count,omitempty"`

	// These fields are for events from a webhook. An event is dropped if Client has
	// already received its EventID.
	EventID string `json:"event_id,omitempty"`
	Queue   string `json:"queue,omitempty"`
}

func (e Event) String() string {
	b, err := json.Marshal(e)
	if err != nil {
		return fmt.Sprintf("%#v", e)
	}
	return string(b)
}

// Recorder collects events from many goroutines.
type Recorder struct {
	now func() int64

	mu     sync.Mutex // guards the field below
	events []Event
}

// NewRecorder makes a recorder. now returns the time in nanoseconds.
func NewRecorder(now func() int64) *Recorder { return &Recorder{now: now} }

// Add records e with the current time. Add a Send before the publish call, and every
// other event after its outcome is known.
func (r *Recorder) Add(e Event) {
	e.At = r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, e)
}

// Events returns the events recorded so far.
func (r *Recorder) Events() []Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clip(r.events)
}

// Encode writes a history with one JSON object per line.
func Encode(w io.Writer, events []Event) error {
	buf := bufio.NewWriter(w)
	enc := json.NewEncoder(buf)
	for i := range events {
		if err := enc.Encode(&events[i]); err != nil {
			return fmt.Errorf("encode event %d: %w", i+1, err)
		}
	}
	return buf.Flush()
}

// maxLine bounds one line of a history, in bytes.
const maxLine = 64 << 10

// Decode reads the output of Encode.
func Decode(r io.Reader) ([]Event, error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLine)
	var events []Event
	for lines.Scan() {
		var e Event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			return nil, fmt.Errorf("line %d: %w", len(events)+1, err)
		}
		events = append(events, e)
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("line %d: %w", len(events)+1, err)
	}
	return events, nil
}
