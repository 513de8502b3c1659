package session

import (
	"strconv"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A crowd is a server with idle clients. Each gets a heartbeat after a silence, and responds to it.
// The benchmark controls the time.
type crowd struct {
	s             *Server
	now           time.Time
	requested     []*idleClient // clients with an unanswered heartbeat
	beats, visits int
}

// An idleClient is a connection that counts heartbeats.
type idleClient struct {
	transport.Conn
	crowd   *crowd // nil while it connects
	session *Session
	seq     uint32
}

func (c *idleClient) Send([]byte) error {
	if c.crowd != nil {
		c.seq++
		c.crowd.beats++
		c.crowd.requested = append(c.crowd.requested, c)
	}
	return nil
}

func newCrowd(b *testing.B, size int, interval time.Duration) *crowd {
	b.Helper()
	s := startServer(b, Config{}.WithDefaults(), monitor.Config{Cap: interval}, Options{Core: &upstream.Client{}, Verifier: verifier(anybody)})
	s.Close() // only the benchmark runs the wheel
	n, clients, nowhere := &crowd{s: s, now: s.now()}, make([]idleClient, size), &conn{}
	s.now = func() time.Time { return n.now }
	hello := &wire.HeartbeatHello{Background: true, Memory: &wire.HeartbeatMemory{ProvenMs: uint32(interval.Milliseconds())}}
	for i := range clients {
		c := &clients[i]
		c.Conn = nowhere
		c.session = s.Accept(c).(*Session)
		c.session.connect(1, &wire.Connect{Token: strconv.Itoa(i), Network: "wifi", Heartbeat: hello})
		c.crowd = n
	}
	return n
}

// second advances the time by one second.
func (n *crowd) second() {
	for range time.Second / wheelTick {
		n.now = n.now.Add(wheelTick)
		for _, c := range n.requested {
			s := c.session
			s.beat.Heard(steady.Nano(n.now))
			s.withBeat(func() { s.beat.Acked(&wire.HeartbeatAck{Seq: c.seq}, n.now) })
		}
		n.requested = n.requested[:0]
		for _, s := range n.s.wheel.due(n.now) {
			n.visits++
			n.s.wheel.add(s, s.visit(n.now))
		}
	}
}

// BenchmarkHeartbeats simulates one second of a million idle clients with a heartbeat every 300
// s. The wheel finds the sessions that are due, and they are visited and respond as on a running
// edge. cpu-ms is the CPU time for that, without writing to sockets; 10 ms is 1 % of a CPU.
func BenchmarkHeartbeats(b *testing.B) {
	n := newCrowd(b, 1_000_000, 300*time.Second)
	for range 600 { // until all clients have had a heartbeat after a full interval
		n.second()
	}
	n.beats, n.visits = 0, 0
	begun := proc.CPUTime()
	for b.Loop() {
		n.second()
	}
	b.ReportMetric(float64((proc.CPUTime()-begun).Microseconds())/float64(b.N)/1000, "cpu-ms/op")
	b.ReportMetric(float64(n.beats)/float64(b.N), "beats/op")
	b.ReportMetric(float64(n.visits)/float64(b.N), "visits/op")
}
