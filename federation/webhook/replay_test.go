package webhook

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A sender leaves out the batch that it has just delivered, but not after a replay.
func TestReplayIncludesLastBatch(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		shop := n.serve(t, "10.0.0.1", nil)
		core := newFakeCore(hook("shop", shop))
		s, _ := process(t, core, n)
		core.happen("shop", 0, occupied("lobby"))
		until(t, "delivered", func() bool { return core.left("shop") == 0 })
		for i, last := range []uint64{1000, rpc.MaxEventAgeMS} {
			r, err := s.Replay(t.Context(), "shop", last)
			if err != nil || r.Complete != (i == 0) || r.Complete == strings.Contains(r.Missing, "up to 256MiB") {
				t.Fatalf("%+v %v", r, err)
			}
			until(t, "delivered again", func() bool { return core.left("shop") == 0 })
			if got := shop.deliveries(); len(got) != i+2 || got[i+1].raw != got[0].raw {
				t.Fatalf("after replay %d: %v", i+1, got)
			}
		}
	})
}

func TestReplayRejectsInvalidRequests(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		core := newFakeCore(hook("shop", n.serve(t, "10.0.0.1", nil)), &rpc.Webhook{Name: "old", Off: "holiday"})
		core.away = errors.New("no leader")
		s, _ := process(t, core, n)
		for _, c := range []struct {
			name     string
			last     uint64
			wantText string
		}{
			{"shop", 0, "last_ms: use 1 to"},
			{"shop", rpc.MaxEventAgeMS + 1, "more than 24 hours"},
			{"other", 1000, "there is no webhook"},
			{"old", 1000, "is off; switch it on"},
			{"shop", 1000, "shard 3 has not confirmed the replay: no leader"},
		} {
			if _, err := s.Replay(t.Context(), c.name, c.last); err == nil || !strings.Contains(err.Error(), c.wantText) {
				t.Errorf("%+v: %v", c, err)
			}
		}
	})
}

func TestReplayWaitsForElection(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		core := newFakeCore(hook("shop", n.serve(t, "10.0.0.1", nil)))
		core.away = errors.New("no leader")
		s, _ := process(t, core, n)
		time.AfterFunc(3*time.Second, func() {
			core.mu.Lock()
			defer core.mu.Unlock()
			core.away = nil
		})
		want := time.Now().Add(-time.Minute)
		r, err := s.Replay(t.Context(), "shop", 60_000)
		if err != nil || !r.Complete || !r.Since.Equal(want) || core.replays.Load() != 1 {
			t.Fatalf("%+v, %v after %d replays; want one since %v", r, err, core.replays.Load(), want)
		}
	})
}
