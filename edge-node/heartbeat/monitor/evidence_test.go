package monitor_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A desktop is the connection of a browser that sends keep-alives.
type desktop struct{ *conn }

func (d desktop) Info() transport.Info {
	info := d.conn.Info()
	info.KeepsAlive = true
	return info
}

func TestElectionRequiresProbeSupport(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		c := &conn{}
		all := []*sleeper{sleep(t, s, "visible", &wire.HeartbeatHello{}, patient), sleepOn(t, s, desktop{c}, c, "desktop", background, patient)}
		together(t, 2*time.Minute, all...)
		all = append(all, sleep(t, s, "phone", background, patient))
		for i, z := range all {
			if probes := z.interval > s.cfg.adaptive.Floor; probes != (i == 2) {
				t.Errorf("client %d has the interval %v", i, z.interval)
			}
			z.h.OnClose(nil)
		}
	})
}

// An owner is a session whose visits the test makes itself.
type owner struct {
	monitor.Conn
	presence bool
	beat     *wire.Heartbeat
}

func (o *owner) Push(f *wire.ServerFrame) { o.beat = f.GetHeartbeat() }
func (*owner) End(*protocol.Error)        {}
func (*owner) Schedule(time.Time)         {}
func (*owner) Transport() transport.Conn  { return &conn{} }
func (o *owner) ShowsPresence() bool      { return o.presence }

func begin(s *edge, user string) *owner {
	o, now := &owner{}, time.Now()
	o.Init(s.Heartbeats, o, false, steady.Nano(now))
	o.Begin(&wire.Connect{Heartbeat: background}, monitor.Client{User: user, Source: user}, 1, now)
	return o
}

func (o *owner) interval() time.Duration { return monitor.FromMS(o.Policy(time.Now()).GetIntervalMs()) }

func TestProberInRoomWithPresenceIsReplaced(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		first := begin(s, "ann")
		first.presence = true
		first.Visit(time.Now())
		if floor, second := s.cfg.adaptive.Floor, begin(s, "ben"); first.interval() > floor || second.interval() <= floor {
			t.Errorf("the first client has %v, the second %v", first.interval(), second.interval())
		}
	})
}

// While the edge stalls, the client's watchdog sends a ping, which ends the silence.
func TestEdgeStallInvalidatesSilence(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		o := begin(s, "ann")
		o.Visit(time.Now().Add(2 * o.interval()))
		if proven := monitor.FromMS(o.beat.GetMemory().GetProvenMs()); proven != s.cfg.adaptive.Floor {
			t.Errorf("%v is considered proven", proven)
		}
	})
}

// A heartbeat that is a little late is lost at a NAT, and the client's ping follows so soon that it
// counts as no failure. The ping revives the mapping, and the heartbeat is retransmitted.
func TestClientFrameInvalidatesProof(t *testing.T) {
	for name, ackAfter := range map[string]time.Duration{"answered at once": 0, "answered late": 3 * time.Second} {
		t.Run(name, func(t *testing.T) {
			bubble(t, defaults(), func(t *testing.T, s *edge) {
				z := sleep(t, s, "ann", background, patient)
				probe := z.interval
				time.Sleep(probe + 200*time.Millisecond)
				z.say(&wire.ClientFrame{Id: 2, Command: &wire.ClientFrame_Ping{Ping: &wire.Ping{}}})
				time.Sleep(ackAfter)
				z.look(t) // the heartbeat, which it acknowledges
				z.look(t)
				if proven := monitor.FromMS(z.policy.GetMemory().GetProvenMs()); z.beats != 1 || proven != s.cfg.adaptive.Floor || z.interval != probe {
					t.Errorf("after %d heartbeats, the client stores %v as proven, and has the interval %v", z.beats, proven, z.interval)
				}
				z.h.OnClose(nil)
			})
		})
	}
}

// A silence begins with a frame, not with the last tick of the edge's timer before that frame.
func TestProofIsBoundedBySilence(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		time.Sleep(90 * time.Millisecond)
		z := sleep(t, s, "ann", background, patient)
		for z.beats == 0 {
			time.Sleep(10 * time.Millisecond)
			z.look(t)
		}
		if proven := monitor.FromMS(z.policy.GetMemory().GetProvenMs()); proven > z.longest || proven <= s.cfg.adaptive.Floor {
			t.Errorf("%v is considered proven after a silence of %v", proven, z.longest)
		}
		z.h.OnClose(nil)
	})
}
