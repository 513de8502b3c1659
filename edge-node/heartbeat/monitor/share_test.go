package monitor

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/rpc"
)

var errAway = errors.New("core is away")

// A coreNode stores what edges send, until it restarts.
type coreNode struct {
	memory, version uint64
	counts          map[string]*idle.Counts
	away            bool
}

func (n *coreNode) restart() {
	n.memory, n.counts, n.version = n.memory+1, map[string]*idle.Counts{}, 0
}

func (n *coreNode) share(_ context.Context, reported *rpc.HeartbeatShare) (*rpc.HeartbeatShare, error) {
	if n.away {
		return nil, errAway
	}
	now := time.Now()
	for _, c := range reported.GetClasses() {
		counts, err := idle.Parse(c.GetCounts())
		if err != nil {
			return nil, err
		}
		if n.counts[c.GetClass()] == nil {
			n.counts[c.GetClass()] = &idle.Counts{}
		}
		if reported.GetKnown() {
			n.counts[c.GetClass()].Raise(counts, now)
		} else {
			n.counts[c.GetClass()].Add(counts, now)
		}
		n.version++
	}
	out := &rpc.HeartbeatShare{Memory: n.memory, Version: n.version}
	for class, counts := range n.counts {
		if reported.GetMemory() != n.memory || reported.GetVersion() < n.version {
			out.Classes = append(out.Classes, &rpc.HeartbeatClass{Class: class, Counts: counts.Append(nil)})
		}
	}
	return out, nil
}

func newSharing(n *coreNode) *sharing {
	return &sharing{classes: heartbeat.NewClasses(0), core: n.share, alarm: func() {}, totals: map[idle.Class]*idle.Counts{}}
}

func TestMeasurementsSurviveEdgeAndCoreRestart(t *testing.T) {
	class := idle.Class{Transport: idle.TCP, Access: idle.Cellular, Network: "AS1"}
	node := &coreNode{}
	node.restart()
	now := time.Now()
	share := func(s *sharing) {
		t.Helper()
		if err := s.exchange(t.Context(), now); err != nil {
			t.Fatal(err)
		}
	}
	known := func(s *sharing) time.Duration { return s.classes.Estimate(class, true, now).Interval }

	first := newSharing(node)
	first.classes.Join(class, true, now, 0)
	first.classes.Observe(class, 1, heartbeat.Observation{Survived: 5 * time.Minute, Dead: 6 * time.Minute}, now)
	node.away = true
	if err := first.exchange(t.Context(), now); !errors.Is(err, errAway) {
		t.Fatal(err)
	}
	node.away = false
	share(first)
	want := known(first)
	if want < 4*time.Minute {
		t.Fatalf("the edge's own estimate is %v", want)
	}

	second := newSharing(node) // an edge that has just started
	share(second)
	if known(second) != want {
		t.Errorf("the next edge's estimate is %v, want %v", known(second), want)
	}
	node.restart()
	share(first)
	share(second)
	third := newSharing(node)
	share(third)
	if known(third) != want {
		t.Errorf("after a restart of core a new edge's estimate is %v, want %v", known(third), want)
	}
	alive, _ := node.counts[class.String()].Total()
	if alive != 1 {
		t.Errorf("core has %v observations, want 1", alive)
	}
}

// Classes without new measurements must be deleted. Otherwise the table would grow with
// every network that ever had a client.
func TestIdleNetworksExpire(t *testing.T) {
	class := idle.Class{Transport: idle.TCP, Access: idle.Cellular, Network: "AS1"}
	node := &coreNode{}
	node.restart()
	now := time.Now()
	s := newSharing(node)
	s.classes.Join(class, true, now, 0)
	s.classes.Observe(class, 1, heartbeat.Observation{Survived: 5 * time.Minute, Dead: 6 * time.Minute}, now)
	for _, c := range []struct {
		after time.Duration
		want  int
	}{{0, 1}, {100 * 24 * time.Hour, 0}} {
		if err := s.exchange(t.Context(), now.Add(c.after)); err != nil || len(s.totals) != c.want {
			t.Errorf("after %v there are %d classes, want %d; error %v", c.after, len(s.totals), c.want, err)
		}
	}
}
