package client_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/wire"
)

// adaptive is a service with the adaptive heartbeat, which records what clients send.
type adaptive struct {
	*clienttest.Server
	mu       sync.Mutex // guards the field below
	reported reported
}

// reported is what clients have sent.
type reported struct {
	hellos []*wire.Connect
	acks   []*wire.HeartbeatAck
	pings  []time.Time
	modes  []bool // background
	probes []*wire.HeartbeatTrial
}

func newAdaptive() *adaptive {
	a := &adaptive{Server: clienttest.New()}
	a.Heartbeat = &wire.HeartbeatPolicy{
		IntervalMs: 100_000, TimeoutMs: 10_000, WatchdogMs: 110_000, Memory: &wire.HeartbeatMemory{ProvenMs: 105_000, DeadMs: 200_000, State: 7}, Server: "e1",
	}
	a.Connect = func(_ string, c *wire.Connect) *wire.ServerFrame {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.reported.hellos = append(a.reported.hellos, c)
		return nil
	}
	a.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
		a.mu.Lock()
		defer a.mu.Unlock()
		switch c := f.GetCommand().(type) {
		case *wire.ClientFrame_HeartbeatAck:
			a.reported.acks = append(a.reported.acks, c.HeartbeatAck)
		case *wire.ClientFrame_Ping:
			a.reported.pings = append(a.reported.pings, time.Now())
		case *wire.ClientFrame_HeartbeatTrial:
			a.reported.probes = append(a.reported.probes, c.HeartbeatTrial)
		case *wire.ClientFrame_HeartbeatMode:
			a.reported.modes = append(a.reported.modes, c.HeartbeatMode.GetBackground())
			return &wire.ServerFrame{Body: &wire.ServerFrame_HeartbeatPolicy{HeartbeatPolicy: &wire.HeartbeatPolicy{IntervalMs: 50_000, TimeoutMs: 10_000, WatchdogMs: 55_000}}}
		}
		return nil
	}
	return a
}

func (a *adaptive) heard() reported {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.reported
}

func (a *adaptive) beat(b *wire.Heartbeat) {
	a.Push(edgeA, &wire.ServerFrame{Body: &wire.ServerFrame_Heartbeat{Heartbeat: b}})
}

func TestClientPingsOnlyAfterMissedHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newAdaptive()
		began := time.Now()
		dial(t, s.Server)
		for range 5 {
			settle(100 * time.Second)
			s.beat(&wire.Heartbeat{IntervalMs: 100_000, WatchdogMs: 110_000, Seq: 3})
		}
		if len(s.heard().pings) > 0 {
			t.Fatalf("the client sent a ping after %v, although every heartbeat arrived", s.heard().pings[0].Sub(began))
		}
		beat := time.Now()
		settle(5 * time.Minute)
		if len(s.heard().pings) != 2 {
			t.Fatalf("pings: got %d, want 2: %+v", len(s.heard().pings), s.heard().pings)
		}
		if got := s.heard().pings[0].Sub(beat); got != 110*time.Second {
			t.Errorf("pings[0].Sub(beat): got %v, want %v", got, 110*time.Second)
		}
		if len(s.heard().hellos) != 1 {
			t.Fatalf("hellos: got %d, want 1: %+v", len(s.heard().hellos), s.heard().hellos)
		}
	})
}

func TestAckReportsHeartbeatDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newAdaptive()
		dial(t, s.Server)
		for i, after := range []time.Duration{90 * time.Second, 103 * time.Second} {
			settle(after)
			s.beat(&wire.Heartbeat{IntervalMs: 100_000, WatchdogMs: 110_000, Seq: uint32(i + 1)})
		}
		settle(time.Second)
		if len(s.heard().acks) != 2 {
			t.Fatalf("acks: got %d, want 2: %+v", len(s.heard().acks), s.heard().acks)
		}
		if got := s.heard().acks[0].GetSeq(); got != 1 {
			t.Errorf("acks[0].Seq: got %v, want 1", got)
		}
		if got := s.heard().acks[0].GetLateMs(); got != 0 {
			t.Errorf("acks[0].LateMs: got %v, want 0", got)
		}
		if got := s.heard().acks[1].GetSeq(); got != 2 {
			t.Errorf("acks[1].Seq: got %v, want 2", got)
		}
		if got := s.heard().acks[1].GetLateMs(); got != 3000 {
			t.Errorf("acks[1].LateMs: got %v, want 3000", got)
		}
	})
}

func TestLossIsReportedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		silent time.Duration
		end    func(*adaptive)
		want   *wire.HeartbeatLoss // without away_ms
	}{
		"a forgotten connection": {109 * time.Second, func(s *adaptive) { s.Mute(edgeA); s.Up(edgeA) }, &wire.HeartbeatLoss{How: "silent", IntervalMs: 100_000, Server: "e1"}},
		"cut in the silence":     {60 * time.Second, func(s *adaptive) { s.Break() }, &wire.HeartbeatLoss{How: "closed", IntervalMs: 60_000, Server: "e1"}},
		"cut at work":            {10 * time.Second, func(s *adaptive) { s.Break() }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newAdaptive()
				cl := dial(t, s.Server)
				settle(c.silent)
				c.end(s)
				settle(20 * time.Second)
				if len(s.heard().hellos) != 2 {
					t.Fatalf("connected %d times", len(s.heard().hellos))
				}
				hello := s.heard().hellos[1].GetHeartbeat()
				limits := hello.GetMemory()
				if got := limits.GetProvenMs(); got != 105_000 {
					t.Errorf("limits.ProvenMs: got %v, want 105000", got)
				}
				if got := limits.GetDeadMs(); got != 200_000 {
					t.Errorf("limits.DeadMs: got %v, want 200000", got)
				}
				if got := limits.GetState(); got != 7 {
					t.Errorf("limits.State: got %v, want 7", got)
				}

				lost := hello.GetLost()
				if lost != nil {
					if lost.GetAwayMs() > 5000 {
						t.Errorf("the client reports that it was disconnected for %d ms", lost.GetAwayMs())
					}
					lost.AwayMs = 0
				}
				if !proto.Equal(lost, c.want) {
					t.Errorf("the client reports the loss %v, want %v", lost, c.want)
				}
				cl.Reconnect()
				settle(time.Second)
				if again := s.heard().hellos[len(s.heard().hellos)-1].GetHeartbeat().GetLost(); again != nil || len(s.heard().hellos) != 3 {
					t.Errorf("after Reconnect the client should report no loss, but reports %v", again)
				}
			})
		})
	}
}

func TestBackgroundModeIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newAdaptive()
		c := dial(t, s.Server, func(cfg *client.Config) { cfg.Background = true })
		if !s.heard().hellos[0].GetHeartbeat().GetBackground() {
			t.Error("the client does not report that it is in the background")
		}
		c.SetBackground(false)
		c.SetBackground(false)
		settle(time.Second)
		if len(s.heard().modes) != 1 || s.heard().modes[0] {
			t.Errorf("the client reports the background modes %v", s.heard().modes)
		}
		requested := time.Now()
		settle(time.Minute)
		if len(s.heard().pings) != 1 || s.heard().pings[0].Sub(requested) > 55*time.Second {
			t.Errorf("the client ignores the new policy: it sent %d pings", len(s.heard().pings))
		}
	})
}

func TestFirstReleaseEdgeGetsNoReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newAdaptive()
		s.Heartbeat = &wire.HeartbeatPolicy{IntervalMs: 25_000, TimeoutMs: 10_000}
		c := dial(t, s.Server)
		c.SetBackground(true)
		settle(20 * time.Second)
		s.beat(&wire.Heartbeat{IntervalMs: 25_000})
		settle(20 * time.Second)
		if len(s.heard().modes) > 0 {
			t.Errorf("modes: got %d, want 0: %+v", len(s.heard().modes), s.heard().modes)
		}
		if len(s.heard().pings) > 0 {
			t.Errorf("pings: got %d, want 0: %+v", len(s.heard().pings), s.heard().pings)
		}
		if len(s.heard().acks) != 1 {
			t.Fatalf("acks: got %d, want 1: %+v", len(s.heard().acks), s.heard().acks)
		}
		if got := s.heard().acks[0].GetSeq(); got != 0 {
			t.Errorf("acks[0].Seq: got %v, want 0", got)
		}
		if got := s.heard().acks[0].GetLateMs(); got != 0 {
			t.Errorf("acks[0].LateMs: got %v, want 0", got)
		}

		settle(40 * time.Second)
		if len(s.heard().hellos) != 2 || s.heard().hellos[1].GetHeartbeat().GetLost() != nil {
			t.Errorf("the client connected %d times; it should leave a server that misses its heartbeat", len(s.heard().hellos))
		}
	})
}

func TestAnotherNetworkBeginsAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newAdaptive()
		c := dial(t, s.Server)
		if k := c.IdleLimits(); k.Proven != 105*time.Second || k.Dead != 200*time.Second {
			t.Errorf("the client has the limits %+v", k)
		}
		c.ChangeNetwork("cellular", client.IdleLimits{Proven: 5 * time.Minute})
		settle(time.Second)
		if len(s.heard().hellos) != 2 {
			t.Fatalf("hellos: got %d, want 2: %+v", len(s.heard().hellos), s.heard().hellos)
		}
		if got := s.heard().hellos[1].GetNetwork(); got != "cellular" {
			t.Errorf("hellos[1].Network: got %q, want %q", got, "cellular")
		}
		if got := s.heard().hellos[1].GetHeartbeat().GetMemory().GetProvenMs(); got != 300_000 {
			t.Errorf("hellos[1].Heartbeat.Memory.ProvenMs: got %v, want 300000", got)
		}

		if n := len(s.Connections()); n != 1 {
			t.Errorf("%d connections", n)
		}
	})
}

func TestLongerSilenceIsProbedOnSecondConnection(t *testing.T) {
	for name, outlived := range map[string]bool{"the network keeps it": true, "the network forgets it": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newAdaptive()
				dial(t, s.Server)
				s.beat(&wire.Heartbeat{IntervalMs: 100_000, WatchdogMs: 110_000, Seq: 1, TrialMs: 200_000})
				settle(200 * time.Second)
				if len(s.heard().hellos) != 2 {
					t.Fatalf("hellos: got %d, want 2: %+v", len(s.heard().hellos), s.heard().hellos)
				}
				if got := s.heard().hellos[1].GetHeartbeat().GetTrialMs(); got != 200_000 {
					t.Fatalf("hellos[1].Heartbeat.TrialMs: got %v, want 200000", got)
				}
				if !s.heard().hellos[0].GetHeartbeat().GetTrials() {
					t.Fatal("hellos[0].Heartbeat.Trials: got false, want true")
				}

				if outlived {
					s.beat(&wire.Heartbeat{IntervalMs: 100_000, WatchdogMs: 110_000, Seq: 2})
				}
				settle(11 * time.Second)
				want := &wire.HeartbeatTrial{SilenceMs: 200_000, Outlived: outlived}
				if len(s.heard().probes) != 1 || !proto.Equal(s.heard().probes[0], want) {
					t.Errorf("the client reports the probes %v, want %v", s.heard().probes, want)
				}
				if n := len(s.Connections()); n != 1 {
					t.Errorf("%d connections are left", n)
				}
			})
		})
	}
}

func TestFixedHeartbeatEndsProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newAdaptive()
		dial(t, s.Server)
		s.beat(&wire.Heartbeat{IntervalMs: 100_000, WatchdogMs: 110_000, Seq: 1, TrialMs: 200_000})
		settle(25 * time.Second)
		s.beat(&wire.Heartbeat{IntervalMs: 25_000})
		settle(5 * time.Minute)
		if len(s.heard().hellos) != 2 || len(s.heard().probes) != 0 {
			t.Errorf("the client connected %d times and reports the probes %v", len(s.heard().hellos), s.heard().probes)
		}
	})
}
