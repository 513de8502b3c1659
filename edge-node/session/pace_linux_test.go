package session

import (
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/peer/idle"
	"github.com/barrage-im/barrage/protocol/wire"
)

// nowhere is a connection that accepts and discards everything.
type nowhere struct{ conn }

func (*nowhere) Send([]byte) error { return nil }

// A nursery is a server with idle clients. Each gets a heartbeat after a silence, and
// answers it. The benchmark controls the time.
type nursery struct {
	s       *Server
	now     time.Time
	clients []Session
	asked   []*Session // clients with an unanswered heartbeat
	beats   int
	visits  int
}

func newNursery(b *testing.B, clients int, interval time.Duration) *nursery {
	b.Helper()
	cfg := Default()
	cfg.Pace.Cap = interval
	s, err := New(cfg, &upstream.Client{}, nil, verifier(anybody), slog.New(slog.DiscardHandler), nil)
	if err != nil {
		b.Fatal(err)
	}
	s.Close() // only the benchmark runs the wheel
	n := &nursery{s: s, now: steady.Time(s.clock.Load()), clients: make([]Session, clients)}
	paces, nobody, claims := make([]pace, clients), &nowhere{}, &auth.Claims{User: "ann"}
	for i := range n.clients {
		c, p := &n.clients[i], &paces[i]
		c.srv, c.conn, c.transport, c.phase, c.claims, c.pace = s, nobody, "tcp", connected, claims, p
		p.at, p.source = addressOf(nobody.Info().Remote), uint64(i)
		c.enterNetwork(idle.WiFi, heartbeat.Saved{Proven: interval}, n.now)
		c.plan(heartbeat.Estimate{}, n.now)
		c.seen.Store(steady.Nano(n.now) - rand.Int64N(int64(p.tracker.Interval())))
		c.sent.Store(c.seen.Load())
		s.wheel.add(c, steady.Time(c.seen.Load()).Add(p.tracker.Interval()))
	}
	return n
}

// second advances the time by one second.
func (n *nursery) second() {
	for range time.Second / wheelTick {
		n.now = n.now.Add(wheelTick)
		at := steady.Nano(n.now)
		n.s.clock.Store(at)
		for _, c := range n.asked {
			c.before = c.seen.Swap(at)
			c.answered(&wire.HeartbeatAck{Seq: c.pace.seq})
		}
		n.asked = n.asked[:0]
		for _, c := range n.s.wheel.due(n.now) {
			n.visits++
			next := c.visit(n.now)
			if c.asked == at {
				n.beats++
				n.asked = append(n.asked, c)
			}
			n.s.wheel.add(c, next)
		}
	}
}

// BenchmarkPace simulates one second of a million idle clients with a heartbeat every 300
// s. The wheel finds the sessions that are due, and they are visited and answer as on a
// running edge. timing-ms is the processor time for that, without encoding and sending
// the heartbeats; 10 ms is one hundredth of a processor.
func BenchmarkPace(b *testing.B) {
	n := newNursery(b, 1_000_000, 300*time.Second)
	for range 300 { // until all clients have had a heartbeat
		n.second()
	}
	n.beats, n.visits = 0, 0
	begun := proc.CPUTime()
	for b.Loop() {
		n.second()
	}
	all := proc.CPUTime() - begun
	begun = proc.CPUTime()
	for i := range n.beats {
		n.clients[i%1000].pushBeat()
	}
	sending := proc.CPUTime() - begun
	b.ReportMetric(float64((all-sending).Microseconds())/float64(b.N)/1000, "timing-ms/op")
	b.ReportMetric(float64(sending.Microseconds())/float64(b.N)/1000, "sending-ms/op")
	b.ReportMetric(float64(n.beats)/float64(b.N), "beats/op")
	b.ReportMetric(float64(n.visits)/float64(b.N), "visits/op")
}
