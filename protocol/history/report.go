package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Promise names a promise and the way in which it was broken.
type Promise string

// The promises.
const (
	// C1a: within an epoch no seq is acknowledged for two messages, no message
	// with two seqs, and the log has no holes.
	C1a Promise = "C1a"
	// C1b: acknowledgements, all readers and the log agree on the seq of each message,
	// and every message that was seen had been sent.
	C1b Promise = "C1b"
	// C1c: a message that was sent after another one was acknowledged has the higher seq,
	// and no message is seen before it was sent.
	C1c Promise = "C1c"
	// C1d: one publisher's messages are in the order in which it sent them.
	C1d Promise = "C1d"
	// C1e: the room as a whole is linearizable (CheckLinearizable).
	C1e Promise = "C1e"
	// C2Twice: a message is in the log twice, or reached a reader twice.
	C2Twice Promise = "C2 twice"
	// C2Hole: a reader missed messages or went back to earlier ones, without a gap event.
	C2Hole Promise = "C2 hole"
	// C2Epoch: a reader moved to another epoch without a gap event, or back to an earlier
	// one.
	C2Epoch Promise = "C2 epoch"
	// C2Tail: a reader that had time to catch up did not get the last messages.
	C2Tail Promise = "C2 tail"
	// C2EventID: two different events of a webhook have one id, so its receiver drops one.
	C2EventID Promise = "C2 event id"
	// C3Ghost: a view has a user who has no session in the room.
	C3Ghost Promise = "C3 ghost"
	// C3Missing: a view lacks a user who is in the room.
	C3Missing Promise = "C3 missing"
	// C3Count: a view has a wrong number of sessions, of the room or of a user.
	C3Count Promise = "C3 count"
	// C3Order: "joined" and "left" of a user in a room do not alternate.
	C3Order Promise = "C3 order"
	// C4Lost: an acknowledged message is not in the log.
	C4Lost Promise = "C4 lost"
	// C4Refused: a message that was refused permanently is in the log.
	C4Refused Promise = "C4 refused"
)

// maxPerPromise bounds the violations that are reported in full for each promise. The
// first few usually show the cause.
const maxPerPromise = 20

// Violation is one broken promise with the events that show it.
type Violation struct {
	Promise Promise
	Room    string
	Text    string
	Events  []Event
}

func (v Violation) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: room %s: %s", v.Promise, v.Room, v.Text)
	for _, e := range v.Events {
		fmt.Fprintf(&b, "\n    %s", e)
	}
	return b.String()
}

// Report is what Check found.
type Report struct {
	Rooms, Sends, Acks, Refused, Unknown, Deliveries, Gaps, Logged int

	Repeated int // events of webhooks that were dropped
	Changes  int // Joined and Left
	Views    int // of a room's members

	Violations []Violation     // at most 20 of each promise
	Counts     map[Promise]int // number of all violations
	NoLog      []string        // rooms whose log was not read, so that C4 was not checked
}

// OK reports whether all promises held.
func (r *Report) OK() bool { return len(r.Counts) == 0 }

func (r *Report) add(promise Promise, room string, events []Event, format string, args ...any) {
	if r.Counts == nil {
		r.Counts = map[Promise]int{}
	}
	r.Counts[promise]++
	if r.Counts[promise] <= maxPerPromise {
		r.Violations = append(r.Violations, Violation{Promise: promise, Room: room, Text: fmt.Sprintf(format, args...), Events: events})
	}
}

func (r *Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d rooms: %d sent, %d acknowledged, %d refused, %d unknown; %d deliveries, %d gaps; %d messages in the logs",
		r.Rooms, r.Sends, r.Acks, r.Refused, r.Unknown, r.Deliveries, r.Gaps, r.Logged)
	if r.Repeated > 0 {
		fmt.Fprintf(&b, "; %d repeated events", r.Repeated)
	}
	if r.Changes+r.Views > 0 {
		fmt.Fprintf(&b, "; %d joined or left, %d views of members", r.Changes, r.Views)
	}
	if len(r.NoLog) > 0 {
		fmt.Fprintf(&b, "; %d rooms without a log", len(r.NoLog))
	}
	if r.OK() {
		b.WriteString("; every check passed")
		return b.String()
	}
	for _, c := range slices.Sorted(maps.Keys(r.Counts)) {
		fmt.Fprintf(&b, "\n%s: %d violations", c, r.Counts[c])
	}
	for _, v := range r.Violations {
		b.WriteString("\n" + v.String())
	}
	return b.String()
}
