package session

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/peer/idle"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// silentCore has rooms without messages.
type silentCore struct{}

func (silentCore) Subscribe(_ string, f upstream.Feed) { go f.Subscribed(&rpc.Subscribed{Epoch: 1}) }

func (silentCore) Resubscribe(string)           {}
func (silentCore) Unsubscribe(string)           {}
func (silentCore) Enter(string, string, string) {}
func (silentCore) Exit(string, string)          {}
func (silentCore) Crowded(string, bool)         {}
func (silentCore) ReadHistory(context.Context, *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	return nil, errAway
}
func (silentCore) Head(context.Context, string) (*rpc.HeadResponse, error) { return nil, errAway }

// A disconnected phone stays in the list of members until its next heartbeat. In rooms
// that show the list, the interval is at most a minute.
func TestRoomsThatShowWhoIsThereHaveMoreHeartbeats(t *testing.T) {
	bubble(t, Default(), func(t *testing.T, s *Server) {
		rooms, err := hub.New(hub.Config{JoinTimeout: 24 * time.Hour}, silentCore{}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		defer rooms.Close()
		s.hub = rooms
		shows := func(who bool) {
			rooms.SetPolicies(&rpc.Policies{Policies: []*rpc.Policy{{Pattern: "*", PresenceEvents: who}}})
		}
		shows(true)
		z := sleep(t, s, "ann", knows(20*time.Minute), patient)
		c := z.h.(*Session)
		c.mu.Lock()
		c.claims.Rooms = []token.Grant{{Pattern: "*", Verbs: []string{token.Join}}}
		c.mu.Unlock()
		z.live(t, 2*time.Minute) // nothing else schedules an early visit
		z.say(&wire.ClientFrame{Id: 7, Command: &wire.ClientFrame_Join{Join: &wire.Join{Room: "lobby"}}})
		z.live(t, time.Minute) // until it has joined
		before := z.beats
		if z.live(t, 10*time.Minute); z.interval > time.Minute || z.beats-before < 9 {
			t.Errorf("the interval is %v, with %d heartbeats in ten minutes, in a room that shows its members", z.interval, z.beats-before)
		}
		shows(false)
		if z.live(t, 10*time.Minute); z.interval < 15*time.Minute {
			t.Errorf("the interval is %v after the room has stopped showing its members", z.interval)
		}
		z.h.OnClose(nil)
	})
}

// New clients start with what another client in their network has found out. When many
// clients of the network lose their connections at once, the others get heartbeats
// immediately.
func TestNeighboursKnowOfEachOther(t *testing.T) {
	skipIfShort(t, "simulates hours")
	bubble(t, Default(), func(t *testing.T, s *Server) {
		first := sleep(t, s, "ann", background, patient)
		first.live(t, 70*time.Minute)
		all := []*sleeper{first}
		for i := range 9 {
			z := sleep(t, s, fmt.Sprint("user", i), background, patient)
			if z.interval < s.cfg.Pace.Cap*8/10 {
				t.Errorf("client %d starts with %v, but the first client has %v", i, z.interval, first.interval)
			}
			all = append(all, z)
			together(t, time.Second, all...)
		}
		together(t, time.Hour, all...)
		for _, z := range all[4:] {
			z.forgets = time.Minute
		}
		for end := time.Now().Add(time.Hour); s.alarmed.Load() == 0; together(t, time.Second, all...) {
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
			if n := z.beats - before[i]; n < 5 || z.interval > s.cfg.Pace.Floor {
				t.Errorf("client %d had %d heartbeats in three minutes, and has an interval of %v", i, n, z.interval)
			}
		}
		for _, z := range all {
			z.h.OnClose(nil)
		}
	})
}

// A client that has just answered a heartbeat is left alone for a whole interval, unless an
// alarm comes before its session is visited again.
func TestAnAlarmWakesWhoHasJustAnswered(t *testing.T) {
	bubble(t, Default(), func(t *testing.T, s *Server) {
		z := sleep(t, s, "ann", knows(20*time.Minute), patient)
		for z.beats == 0 {
			z.live(t, 200*time.Millisecond)
		}
		c := z.h.(*Session)
		c.mu.Lock()
		rests := c.pace.rests
		c.mu.Unlock()
		if !rests {
			t.Fatal("the session is to be visited anyway")
		}
		now := time.Now()
		class := s.classes.List(1, now)[0].Class
		if !s.classes.Put([]heartbeat.Entry{{Class: class, Counts: idle.Counts{Epoch: uint32(now.Unix())}}}, now) {
			t.Fatal("no alarm")
		}
		s.alarm()
		if z.live(t, 3*time.Minute); z.beats < 5 || z.interval > s.cfg.Pace.Floor {
			t.Errorf("%d heartbeats in the next three minutes, and an interval of %v", z.beats-1, z.interval)
		}
		z.h.OnClose(nil)
	})
}

// When another edge raises the alarm of a client's class, the client's interval is no
// longer valid. That must also work while the client is answering a heartbeat.
func TestAnAlarmOfAnotherEdgeIsHeard(t *testing.T) {
	for name, answers := range map[string]bool{"in a silence": false, "between a heartbeat and its answer": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, Default(), func(t *testing.T, s *Server) {
				z := sleep(t, s, "ann", knows(20*time.Minute), patient)
				z.live(t, 2*time.Minute)
				var beat *wire.Heartbeat
				for answers && beat == nil {
					time.Sleep(100 * time.Millisecond)
					for _, f := range z.c.take(t) {
						beat = f.GetHeartbeat()
					}
				}
				class := s.classes.List(1, time.Now())[0].Class
				node := &coreNode{}
				node.restart()
				node.counts[class.String()] = &idle.Counts{Epoch: uint32(time.Now().Unix())}
				sh := newSharing(node)
				sh.classes, sh.alarm = s.classes, s.alarm
				if err := sh.exchange(t.Context(), time.Now()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(300 * time.Millisecond)
				if answers {
					z.say(heartbeatAck(beat.GetSeq()))
				}
				if z.live(t, 3*time.Minute); z.beats < 5 || z.interval > s.cfg.Pace.Floor {
					t.Errorf("%d heartbeats in the next three minutes, and an interval of %v", z.beats, z.interval)
				}
				z.h.OnClose(nil)
			})
		})
	}
}

// If the floor is shorter than the fixed interval, it applies from the first heartbeat.
func TestAShortFloorHoldsAtOnce(t *testing.T) {
	cfg := Default()
	cfg.Pace.Floor = 2 * time.Second
	bubble(t, cfg, func(t *testing.T, s *Server) {
		z := sleep(t, s, "ann", &wire.HeartbeatHello{Background: true, Memory: &wire.HeartbeatMemory{ProvenMs: 2000, DeadMs: 2100, State: 1 << 31}}, patient)
		if z.live(t, 5*time.Second); z.beats < 2 {
			t.Errorf("%d heartbeats in five seconds, at an interval of %v", z.beats, z.interval)
		}
		z.h.OnClose(nil)
	})
}
