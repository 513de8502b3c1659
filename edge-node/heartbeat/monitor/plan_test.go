package monitor_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A disconnected phone stays in the list of members until its next heartbeat. In rooms
// that show the list, the interval is at most a minute.
func TestRoomsThatShowWhoIsThereHaveMoreHeartbeats(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		shows := func(who bool) {
			s.Hub.SetPolicies(&rpc.Policies{Policies: []*rpc.Policy{{Pattern: "*", PresenceEvents: who}}})
		}
		shows(true)
		z := sleep(t, s, "ann", knows(20*time.Minute), patient)
		z.live(t, 2*time.Minute) // nothing else schedules an early visit
		z.join()
		z.live(t, time.Minute) // until it has joined
		before := z.beats
		z.live(t, 10*time.Minute)
		if z.interval > time.Minute || z.beats-before < 9 {
			t.Errorf("the interval is %v, with %d heartbeats in ten minutes, in a room that shows its members", z.interval, z.beats-before)
		}
		shows(false)
		z.live(t, 10*time.Minute)
		if z.interval < 15*time.Minute {
			t.Errorf("the interval is %v after the room has stopped showing its members", z.interval)
		}
		z.h.OnClose(nil)
	})
}

// New clients start with what another client in their network has found out. When many
// clients of the network lose their connections at once, the others get heartbeats
// immediately.
func TestNeighboursKnowOfEachOther(t *testing.T) {
	need.Tier(t, need.Slow)
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		first := sleep(t, s, "ann", background, patient)
		first.live(t, 70*time.Minute)
		all := []*sleeper{first}
		for i := range 9 {
			z := sleep(t, s, fmt.Sprint("user", i), background, patient)
			if z.interval < s.cfg.adaptive.Cap*8/10 {
				t.Errorf("client %d starts with %v, but the first client has %v", i, z.interval, first.interval)
			}
			all = append(all, z)
			together(t, time.Second, all...)
		}
		together(t, time.Hour, all...)
		for _, z := range all[4:] {
			z.natTimeout = time.Minute
		}
		for end := time.Now().Add(time.Hour); !s.Heartbeats.Alarmed(); together(t, time.Second, all...) {
			if time.Now().After(end) {
				t.Fatal("no alarm")
			}
		}
		var before []int
		for _, z := range all[:4] {
			before = append(before, z.beats)
		}
		together(t, 3*time.Minute, all...)
		for i, z := range all[:4] {
			if n := z.beats - before[i]; n < 5 || z.interval > s.cfg.adaptive.Floor {
				t.Errorf("client %d had %d heartbeats in three minutes, and has an interval of %v", i, n, z.interval)
			}
		}
		for _, z := range all {
			z.h.OnClose(nil)
		}
	})
}

// A client that has just acknowledged a heartbeat is left alone for a whole interval, unless an
// alarm comes before its session is visited again.
func TestAlarmWakesJustAckedConnection(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		z := sleep(t, s, "ann", knows(20*time.Minute), patient)
		for z.beats == 0 {
			z.live(t, 200*time.Millisecond)
		}
		now := time.Now()
		class := s.Heartbeats.Classes().List(1, now)[0].Class
		if !s.Heartbeats.Classes().Put([]heartbeat.Entry{{Class: class, Counts: idle.Counts{Epoch: uint32(now.Unix())}}}, now) {
			t.Fatal("no alarm")
		}
		s.Heartbeats.Alarm()
		z.live(t, 3*time.Minute)
		if z.beats < 5 || z.interval > s.cfg.adaptive.Floor {
			t.Errorf("%d heartbeats in the next three minutes, and an interval of %v", z.beats-1, z.interval)
		}
		z.h.OnClose(nil)
	})
}

// When another edge raises the alarm of a client's class, the client's interval is no
// longer valid. That must also work while the client is acknowledging a heartbeat.
func TestRemoteAlarmIsApplied(t *testing.T) {
	for name, acks := range map[string]bool{"in a silence": false, "between a heartbeat and its answer": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, defaults(), func(t *testing.T, s *edge) {
				z := sleep(t, s, "ann", knows(20*time.Minute), patient)
				z.live(t, 2*time.Minute)
				var beat *wire.Heartbeat
				for acks && beat == nil {
					time.Sleep(100 * time.Millisecond)
					for _, f := range z.c.take(t) {
						beat = f.GetHeartbeat()
					}
				}
				class := s.Heartbeats.Classes().List(1, time.Now())[0].Class
				if err := s.Heartbeats.LearnAlarm(t.Context(), class); err != nil {
					t.Fatal(err)
				}
				time.Sleep(300 * time.Millisecond)
				if acks {
					z.say(heartbeatAck(beat.GetSeq()))
				}
				z.live(t, 3*time.Minute)
				if z.beats < 5 || z.interval > s.cfg.adaptive.Floor {
					t.Errorf("%d heartbeats in the next three minutes, and an interval of %v", z.beats, z.interval)
				}
				z.h.OnClose(nil)
			})
		})
	}
}

// If the floor is shorter than the fixed interval, it applies from the first heartbeat.
func TestShortFloorAppliesImmediately(t *testing.T) {
	cfg := defaults()
	cfg.adaptive.Floor = 2 * time.Second
	bubble(t, cfg, func(t *testing.T, s *edge) {
		z := sleep(t, s, "ann", &wire.HeartbeatHello{Background: true, Memory: &wire.HeartbeatMemory{ProvenMs: 2000, DeadMs: 2100, State: 1 << 31}}, patient)
		z.live(t, 5*time.Second)
		if z.beats < 2 {
			t.Errorf("%d heartbeats in five seconds, at an interval of %v", z.beats, z.interval)
		}
		z.h.OnClose(nil)
	})
}
