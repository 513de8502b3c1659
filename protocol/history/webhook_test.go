package history_test

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/protocol/history"
)

func TestWebhookReceiverIsReader(t *testing.T) {
	type events = []history.Event
	got := func(id string, seq uint64) history.Event {
		return history.Event{Kind: history.Deliver, Client: "hook", Room: "lobby", Queue: "q", EventID: id, Epoch: "a", Seq: seq, ID: fmt.Sprint("m", seq)}
	}
	lost := func(queue string) history.Event {
		return history.Event{Kind: history.Lost, Client: "hook", Queue: queue, EventID: "lost"}
	}
	one, two, three, four, five := got("1", 1), got("2", 2), got("3", 3), got("4", 4), got("5", 5)
	for _, c := range []struct {
		name string
		got  events
		want history.Promise
	}{
		{"events come again", events{one, two, one, two, three, four, three, five}, ""},
		{"a loss is a gap", events{one, lost("q"), four, five}, ""},
		{"a loss at the end", events{one, lost("q")}, ""},
		{"a hole", events{one, four, five}, history.C2Hole},
		{"the end is missing", events{one, two}, history.C2Tail},
		{"a loss in another queue", events{one, lost("other"), five}, history.C2Hole},
		{"a loss is one gap, also if it is repeated", events{one, lost("q"), three, lost("q"), five}, history.C2Hole},
		{"a loss does not lead back", events{four, lost("q"), three, {Kind: history.Join, Client: "hook", Room: "lobby"}}, history.C2Hole},
		{"two events have one id", events{four, five, got("5", 1)}, history.C2EventID},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := append(run(5, 1, 1), c.got...)
			for i := range h {
				if h[i].Client == "hook" {
					h[i].At = 1<<40 + int64(i)
				}
			}
			finds(t, append(h, history.Event{Kind: history.End, Client: "hook", Room: "lobby"}), c.want)
		})
	}
	if report := history.Check(events{one, got("new", 1)}); report.Counts[history.C2Twice] != 1 {
		t.Errorf("a message came again under a new id: %s", report)
	}
}
