package memguard

import (
	"log/slog"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// A step is the memory of a process with a budget of 1,000 bytes.
type step struct {
	name           string
	live, estimate int64
	wantFull       bool
	wantExcess     int64
}

func play(t *testing.T, shared bool, steps []step) {
	t.Helper()
	var estimate int64
	g, err := New(Config{Budget: 1000, Shared: shared, Estimate: func() int64 { return estimate }}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}

	for _, s := range steps {
		estimate = s.estimate
		g.check(s.live)
		if g.Full() != s.wantFull {
			t.Errorf("%s: full is %t, want %t", s.name, g.Full(), s.wantFull)
		}
		if shared && g.Excess() != s.wantExcess {
			t.Errorf("%s: the excess is %d, want %d", s.name, g.Excess(), s.wantExcess)
		}
	}
}

func TestNodeWithItsOwnProcess(t *testing.T) {
	play(t, false, []step{
		{name: "below the threshold", live: 840, estimate: 100},
		{name: "at the threshold", live: 850, estimate: 100, wantFull: true},
		{name: "just below it", live: 810, estimate: 100, wantFull: true},
		{name: "well below it", live: 790, estimate: 100},
		{name: "rooms that no collection has seen yet", live: 400, estimate: 900, wantFull: true},
	})
}

func TestOnlyThePartThatUsesTheMemoryIsLimited(t *testing.T) {
	play(t, true, []step{
		{name: "the edge fills the process", live: 950, estimate: 200},
		{name: "both are large", live: 750, estimate: 300, wantFull: true},
		{name: "the viewers have left", live: 400, estimate: 300},
		{name: "rooms stop long before the edge's threshold", live: 620, estimate: 520, wantFull: true, wantExcess: 20},
		{name: "existing data is above the budget", live: 1600, estimate: 1500, wantFull: true, wantExcess: 1000},
	})
}
