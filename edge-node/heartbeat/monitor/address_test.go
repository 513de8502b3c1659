package monitor_test

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A phone is a connection whose address can change. origin is set for connections from
// web pages.
type phone struct {
	conn
	kind, origin string
	at           net.UDPAddr
	idle         bool // LetIdle was called
}

func (p *phone) Info() transport.Info {
	return transport.Info{Transport: p.kind, Remote: p.Remote(), Origin: p.origin}
}

func (p *phone) Remote() net.Addr {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := p.at
	return &at
}

func (p *phone) LetIdle() { p.idle = true }

func (p *phone) move(to string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.at = *net.UDPAddrFromAddrPort(netip.MustParseAddrPort(to))
}

func newPhone(kind, origin string) *phone {
	p := &phone{kind: kind, origin: origin}
	p.move("203.0.113.7:1000")
	return p
}

// knows returns the hello of a client in the background that has stored a proven silence.
func knows(proven time.Duration) *wire.HeartbeatHello {
	return &wire.HeartbeatHello{Background: true, Memory: &wire.HeartbeatMemory{ProvenMs: monitor.MS(proven)}}
}

// If the client has a new port after a silence, the NAT has dropped the connection.
func TestAnotherPortIsEvidence(t *testing.T) {
	for name, test := range map[string]struct {
		to   string
		lost int
	}{"another port": {"203.0.113.7:1001", 1}, "the same": {"203.0.113.7:1000", 0}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, defaults(), func(t *testing.T, s *edge) {
				p := newPhone("quic", "")
				z := sleepOn(t, s, p, &p.conn, "ann", knows(280*time.Second), patient)
				if !p.idle {
					t.Error("the edge has not turned off the transport's keepalives")
				}
				time.Sleep(100 * time.Second)
				p.move(test.to)
				z.say(&wire.ClientFrame{Id: 5, Command: &wire.ClientFrame_Ping{Ping: &wire.Ping{}}})
				z.live(t, 2*time.Minute)
				if n := s.Heartbeats.Losses("rebound"); n != test.lost {
					t.Errorf("%d losses, want %d", n, test.lost)
				}
				if shorter := z.interval < 200*time.Second; shorter != (test.lost > 0) {
					t.Errorf("the interval is %v", z.interval)
				}
				z.h.OnClose(nil)
			})
		})
	}
}

// When a phone changes its network, the state of the old network must not be used for the
// new one.
func TestAnotherAddressIsAnotherNetwork(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		p := newPhone("quic", "")
		z := sleepOn(t, s, p, &p.conn, "ann", knows(280*time.Second), patient)
		members := func(class string) (n int) {
			for _, c := range s.Heartbeats.Classes().List(10, time.Now()) {
				if c.Class.String() == class {
					n = c.Members
				}
			}
			return n
		}
		const first, second = "quic/v4/wifi/203.0.112.0/20", "quic/v4/wifi/198.51.96.0/20"
		if members(first) != 1 {
			t.Errorf("%v; want one member of %s", s.Heartbeats.Classes().List(10, time.Now()), first)
		}
		p.move("198.51.100.9:1000")
		z.say(&wire.ClientFrame{Id: 5, Command: &wire.ClientFrame_Ping{Ping: &wire.Ping{}}})
		z.live(t, 30*time.Second)
		if members(first) != 0 || members(second) != 1 {
			t.Errorf("%v; want one member of %s", s.Heartbeats.Classes().List(10, time.Now()), second)
		}
		z.live(t, 4*time.Minute)
		if z.interval > 220*time.Second {
			t.Errorf("the interval in the new network is %v", z.interval)
		}
		if n := s.Heartbeats.Losses("rebound"); n != 0 {
			t.Errorf("a change of the network was counted as a lost connection: %v", n)
		}
		z.h.OnClose(nil)
		if members(second) != 0 {
			t.Error("the session is still in its class after its end")
		}
	})
}

// Browsers keep WebTransport connections alive themselves; other programs do not.
func TestWebTransportKeepAliveIsBrowserOnly(t *testing.T) {
	for name, test := range map[string]struct {
		kind, origin string
		searches     bool
	}{
		"a page":                  {"wt", "https://example.com", false},
		"a program":               {"wt", "", true},
		"a page over a WebSocket": {"ws", "https://example.com", true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, defaults(), func(t *testing.T, s *edge) {
				p := newPhone(test.kind, test.origin)
				z := sleepOn(t, s, p, &p.conn, "ann", background, patient)
				z.live(t, 20*time.Minute)
				if (z.interval > 2*s.cfg.adaptive.Floor) != test.searches {
					t.Errorf("the interval is %v", z.interval)
				}
				z.h.OnClose(nil)
			})
		})
	}
}

// A client reports how it lost its last connection. That must affect the interval of the
// next one.
func TestReportedLossCounts(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		for how, shorter := range map[string]bool{"silent": true, "": false} {
			hello := knows(280 * time.Second)
			hello.Lost = &wire.HeartbeatLoss{How: how, IntervalMs: monitor.MS(270 * time.Second), AwayMs: 100, Server: monitor.ServerName(s.Core.Incarnation())}
			z := sleep(t, s, "ann", hello, patient)
			if (z.interval < 100*time.Second) != shorter {
				t.Errorf("after a loss %q the interval is %v", how, z.interval)
			}
			z.h.OnClose(nil)
		}
	})
}
