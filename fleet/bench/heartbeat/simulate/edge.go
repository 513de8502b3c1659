package simulate

import (
	"log/slog"
	"math/rand/v2"
	"net"
	"strconv"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/edge-node/session"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// startEdge returns the heartbeat monitor of an edge that has no connection to core.
func startEdge(rule Rule, r *rand.Rand) (*monitor.Monitor, error) {
	limits := session.Default()
	return monitor.Start(monitor.Config{Floor: rule.Floor, Cap: rule.Cap}, monitor.Options{
		Interval: limits.Heartbeat, Timeout: limits.HeartbeatTimeout, Core: &upstream.Client{}, Log: slog.New(slog.DiscardHandler), Random: r.Float64,
	})
}

// An edgeKeeper connects a phone to the edge's own heartbeat code. The phone behaves like the JavaScript SDK
// in an application that does not report changes of network.
type edgeKeeper struct {
	*phone
	edge   *monitor.Monitor
	user   string
	result *Audience

	session *edgeSession // nil: the edge has ended it
	id      string       // of the last session
	policy  *wire.HeartbeatPolicy
	lost    string // how the phone's last ping failed: "silent" or "reset"; empty if it did not
}

func (k *edgeKeeper) time() time.Time { return origin.Add(k.now) }

func (k *edgeKeeper) connect() {
	k.end(monitor.Abandoned)

	hello := &wire.HeartbeatHello{Background: k.state == hidden, Memory: k.policy.GetMemory(), Lost: k.lossReport()}
	s := &edgeSession{network: byte(k.networkIndex), visitAt: k.time()}
	s.beat.Init(k.edge, s, false, steady.Nano(k.time()))
	s.beat.Begin(&wire.Connect{Heartbeat: hello}, monitor.Client{User: k.user, Source: k.user, Resumes: k.id}, neighbours, k.time())

	k.session = s
	k.id = strconv.Itoa(k.connections)
	k.policy = s.beat.Policy(k.time())
	k.lost = ""

	// Count a false limit if the phone believes that an interval fails which is over 10 % below the real timeout.
	saved := heartbeat.Saved{Dead: fromMS(k.policy.GetMemory().GetDeadMs()), State: k.policy.GetMemory().GetState()}
	if saved.Dead > 0 && !saved.Guessed() && saved.Dead < k.networks[k.networkIndex].timeout*9/10 {
		k.result.FalseLimits++
	}
}

// lossReport returns what the phone tells the edge about the end of its last connection, or nil.
func (k *edgeKeeper) lossReport() *wire.HeartbeatLoss {
	lost := &wire.HeartbeatLoss{How: k.lost, IntervalMs: k.policy.GetIntervalMs(), Server: k.policy.GetServer()}
	if k.lost != "" {
		return lost
	}

	// No ping has failed. The phone reports a closed connection only if it had been silent for at least the policy's cut_ms.
	quiet := uint32((k.now - k.lastPacketAt).Milliseconds())
	if k.policy == nil || quiet < k.policy.GetCutMs() {
		return nil
	}
	lost.How = "closed"
	lost.IntervalMs = min(quiet, lost.GetIntervalMs())
	return lost
}

func (k *edgeKeeper) end(how monitor.End) {
	if s := k.session; s != nil {
		s.beat.Ended(how, k.user, k.id, k.time())
		s.beat.Close(k.time())
		k.session = nil
	}
}

// changed handles a new state of the application. A closed application forgets what it has learnt, a locked one
// only loses its socket, and a running one tells the edge whether it is in the background.
func (k *edgeKeeper) changed() {
	switch {
	case k.state == gone:
		k.end(monitor.Closed)
		k.policy = nil
		k.id = ""
		k.lost = ""
	case k.state == locked:
		k.end(monitor.Broken)
	case k.connected:
		k.sendToEdge()
		if k.connected {
			k.session.beat.SwitchMode(&wire.HeartbeatMode{Background: k.state == hidden}, k.time())
			k.policy = k.session.beat.Policy(k.time())
		}
	}
}

// sendToEdge sends a frame to the edge.
func (k *edgeKeeper) sendToEdge() ending {
	end := k.send()
	k.connected = k.connected && k.session != nil
	if k.connected {
		k.session.beat.Heard(steady.Nano(k.time()))
	}
	return end
}

func (k *edgeKeeper) tick(message bool) {
	// The phone pings when its watchdog expires.
	if k.now-k.lastPacketAt >= fromMS(k.policy.GetWatchdogMs()) {
		k.usage.Beats++
		end := k.sendToEdge()
		switch {
		case k.connected:
			k.session.beat.Pinged(k.time())
		case end == expired:
			k.lost = "silent"
		default:
			k.lost = "reset"
		}
	}

	// Then the edge takes its turn.
	s := k.session
	now := k.time()
	if s == nil {
		return
	}
	if message {
		s.beat.Sent.Store(steady.Nano(now))
	}
	if !now.Before(s.visitAt) {
		s.visitAt = s.beat.Visit(now)
	}

	for len(s.frames) > 0 {
		f := s.frames[0]
		s.frames = s.frames[1:]
		s.beat.Flushed(steady.Nano(now), steady.Nano(now))
		if k.reachable() {
			k.receive(f)
		}
	}

	if s.ended {
		k.end(monitor.Closed)
	}
}

func (k *edgeKeeper) receive(f *wire.ServerFrame) {
	k.recordPacket()
	b := f.GetHeartbeat()
	if b == nil {
		k.policy = f.GetHeartbeatPolicy()
		return
	}

	k.usage.Beats++
	k.policy.IntervalMs = b.GetIntervalMs()
	k.policy.WatchdogMs = b.GetWatchdogMs()
	k.policy.Memory = b.GetMemory()
	k.sendToEdge()
	k.session.beat.Acked(&wire.HeartbeatAck{Seq: b.GetSeq()}, k.time())
}

func fromMS(ms uint32) time.Duration { return time.Duration(ms) * time.Millisecond }

// An edgeSession is the monitor.Owner of one connection, and its transport.
type edgeSession struct {
	transport.Conn // nil: the monitor calls only Info

	beat    monitor.Conn
	network byte
	frames  []*wire.ServerFrame
	visitAt time.Time
	ended   bool
}

func (s *edgeSession) Push(f *wire.ServerFrame)  { s.frames = append(s.frames, f) }
func (s *edgeSession) End(*protocol.Error)       { s.ended = true }
func (s *edgeSession) Transport() transport.Conn { return s }
func (s *edgeSession) ShowsPresence() bool       { return false }

func (s *edgeSession) Schedule(at time.Time) {
	if at.Before(s.visitAt) {
		s.visitAt = at
	}
}

// Info gives each of the two networks its own address range, so that the edge can tell them apart.
func (s *edgeSession) Info() transport.Info {
	return transport.Info{Transport: "tcp", Remote: &net.TCPAddr{IP: net.IPv4(198, 18+s.network, 0, 1)}}
}
