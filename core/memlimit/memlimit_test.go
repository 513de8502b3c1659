package memlimit

import (
	"log/slog"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A step is the memory of a process with a budget of 1,000 bytes.
type step struct {
	name                 string
	live, estimate, keys int64
	want                 rpc.Shortage
	wantExcess           int64
}

func play(t *testing.T, shared bool, steps []step) {
	t.Helper()
	var current step
	g, err := New(Config{Budget: 1000, Shared: shared, Estimate: func() (int64, int64) { return current.estimate, current.keys }}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}

	for _, s := range steps {
		current = s
		g.check(s.live)
		if g.Shortage() != s.want {
			t.Errorf("%s: the shortage is %s, want %s", s.name, g.Shortage(), s.want)
		}
		if shared && g.Excess() != s.wantExcess {
			t.Errorf("%s: the excess is %d, want %d", s.name, g.Excess(), s.wantExcess)
		}
	}
}

func TestNodeWithItsOwnProcess(t *testing.T) {
	play(t, false, []step{
		{name: "below the threshold", live: 840, estimate: 100},
		{name: "at the threshold", live: 850, estimate: 100, want: rpc.Shortage_SHORTAGE_ROOMS},
		{name: "just below it", live: 810, estimate: 100, want: rpc.Shortage_SHORTAGE_ROOMS},
		{name: "well below it", live: 790, estimate: 100},
		{name: "rooms that no collection has seen yet", live: 400, estimate: 900, want: rpc.Shortage_SHORTAGE_ROOMS},
	})
}

func TestChatIsRefusedOnlyWhileItsKeysFillTheMemory(t *testing.T) {
	play(t, false, []step{
		{name: "many keys, and some memory left", live: 910, estimate: 800, keys: 600, want: rpc.Shortage_SHORTAGE_ROOMS},
		{name: "many keys", live: 920, estimate: 800, keys: 600, want: rpc.Shortage_SHORTAGE_KEYS},
		{name: "some have expired", live: 900, estimate: 780, keys: 580, want: rpc.Shortage_SHORTAGE_ROOMS},
		{name: "rooms above the budget", live: 1500, estimate: 1400, keys: 90, want: rpc.Shortage_SHORTAGE_ROOMS},
	})
}

func TestOnlyThePartThatUsesTheMemoryIsLimited(t *testing.T) {
	play(t, true, []step{
		{name: "the edge fills the process", live: 950, estimate: 200},
		{name: "both are large", live: 750, estimate: 300, want: rpc.Shortage_SHORTAGE_ROOMS},
		{name: "the viewers have left", live: 400, estimate: 300},
		{name: "rooms stop long before the edge's threshold", live: 620, estimate: 520, want: rpc.Shortage_SHORTAGE_ROOMS, wantExcess: 20},
		{name: "existing data is above the budget", live: 1600, estimate: 1500, want: rpc.Shortage_SHORTAGE_ROOMS, wantExcess: 1000},
	})
}
