package room_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestRetainedPredictsTrimming(t *testing.T) {
	for _, p := range []*rpc.Policy{{RetainMessages: 7}, {RetainBytes: 300}, {RetainAgeMs: 950}, {RetainMessages: 20, RetainBytes: 200, RetainAgeMs: 1500}} {
		r := newReplica()
		r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 60_000)))
		for i := range uint64(30) {
			r.must(1000+100*int64(i), fromEdge(laneAt{edge: 1, generation: 1, first: 2 + i}, publish("a", "ann", fmt.Sprint(i), "hello")))
		}
		predicted, err := r.ListRetained("", 1)[0].Under(&r.store, rpc.EffectivePolicy(p), 4000)
		p.Pattern = "*"
		r.must(4000, fromLeader(policies(1, p)), fromEdge(laneAt{edge: 1, generation: 1, first: 32}, publish("a", "ann", "29", "hello"))) // a duplicate only touches the room
		if info, _ := r.Info("a"); err != nil || info.First == 1 || predicted != info.Head+1-info.First {
			t.Errorf("%v: predicted %d messages (%v), and %d to %d are left", p, predicted, err, info.First, info.Head)
		}
	}
}

// fillIdleRooms writes five messages each into more rooms than one entry may touch, and waits until their keys have expired.
func fillIdleRooms(t *testing.T, level uint32) *site {
	s := &site{replica: newReplica(), t: t, now: 1000}
	s.must(s.now, fromLeader(raiseLevel(level)))
	s.writeToAllRooms(5)
	s.wait(hourMS)
	return s
}

const idleRooms = 100

func (s *site) writeToAllRooms(count int, then ...[]byte) {
	s.generation++
	commands := [][]byte{lease("e", 1000)}
	for i := range idleRooms * count {
		commands = append(commands, publish(fmt.Sprint("r", i%idleRooms), "ann", fmt.Sprint(s.generation, "-", i), "hello"))
	}
	s.must(s.now, append([][]byte{fromEdge(laneAt{edge: 1, generation: s.generation, first: 1}, commands...)}, then...)...)
}

func (s *site) wantRetained(want uint64) {
	s.t.Helper()
	for i := range idleRooms {
		got := uint64(0)
		if info, _ := s.Info(fmt.Sprint("r", i)); info.Head > 0 { // otherwise it was empty, and has been dropped
			got = info.Head + 1 - info.First
		}
		if got != want {
			s.t.Fatalf("room r%d has %d messages, want %d", i, got, want)
		}
	}
	if err := errors.Join(s.Verify(&s.store), s.Check(&s.store)); err != nil {
		s.t.Error(err)
	}
}

func TestLowerRetentionReachesIdleRooms(t *testing.T) {
	for name, c := range map[string]struct {
		policy             *rpc.Policy
		wantNow, wantLater uint64
	}{
		"messages":             {&rpc.Policy{Pattern: "*", RetainMessages: 2}, 2, 2},
		"bytes":                {&rpc.Policy{Pattern: "*", RetainBytes: 1}, 0, 0},
		"an age that is past":  {&rpc.Policy{Pattern: "*", RetainAgeMs: hourMS / 2}, 0, 0},
		"an age that is ahead": {&rpc.Policy{Pattern: "*", RetainAgeMs: hourMS + 60_000}, 5, 0},
		"other rooms":          {&rpc.Policy{Pattern: "other", RetainMessages: 2}, 5, 5},
		"kept forever":         {&rpc.Policy{Pattern: "*", RetainMessages: 2, Keep: rpc.KeepForever}, 5, 5},
	} {
		t.Run(name, func(t *testing.T) {
			s := fillIdleRooms(t, rpc.Level)

			s.must(s.now, fromLeader(policies(1, c.policy)))
			s.restart()

			s.wait(100)
			s.wantRetained(c.wantNow)
			s.wait(120_000)
			s.wantRetained(c.wantLater)
		})
	}
}

func TestLowerRetentionReachesRoomsOfTheSameEntry(t *testing.T) {
	s := fillIdleRooms(t, rpc.Level)

	s.writeToAllRooms(1, fromLeader(policies(1, &rpc.Policy{Pattern: "*", RetainMessages: 2})))

	s.wait(100)
	s.wantRetained(2)
}

// Replicas of the previous release leave idle rooms alone, and an upgrade by itself deletes nothing.
func TestLowerRetentionWaitsForLevel(t *testing.T) {
	s := fillIdleRooms(t, rpc.LevelIdleRetention-1)

	s.must(s.now, fromLeader(policies(1, &rpc.Policy{Pattern: "*", RetainMessages: 2})))
	s.wait(100)
	s.wantRetained(5)

	s.must(s.now, fromLeader(raiseLevel(rpc.LevelIdleRetention)))
	s.wait(100)
	s.wantRetained(5)
}
