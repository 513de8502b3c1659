package session

import (
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/peer/idle"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A pace is the adaptive heartbeat of one session. Two durations matter: the silence in
// both directions decides when the next heartbeat is sent, and the time without frames
// from the client decides when the client is gone, whatever was sent to it. Session.mu
// guards a pace.
type pace struct {
	// The fields that every visit needs come first, in 64 bytes (one cache line): with a
	// million sessions, most of the time is spent on loading them.
	tracker    heartbeat.Tracker
	rules      *heartbeat.Rules
	early      time.Duration  // shortens the silence before the next heartbeat only: see Server.phase and applyChanges; 0: no limit
	repeat     time.Duration  // time after which an unanswered heartbeat is sent again
	version    uint32         // version of the class's estimate that the last plan used
	mode       heartbeat.Mode // the mode that tracker was given last
	foreground bool           // the application is in the foreground
	measures   bool           // the silence before the last heartbeat was as long as planned, so its answer is a measurement
	rests      bool           // the last heartbeat was answered, and nothing has changed since

	trials  bool // the client can test longer silences on separate connections
	class   idle.Class
	source  uint64              // hash of the user or address that the measurements come from
	granted prometheus.Observer // metric of the class's intervals

	// The last heartbeat.
	seq     uint32
	silence time.Duration // the silence before it
	slack   time.Duration // how long after the heartbeat is due the client's watchdog sends a ping
	first   int64         // when it was first sent, if it was sent again; else 0

	at   address       // the client's address at the last check
	wake time.Duration // the longest silence since then that ended with a frame from the client
}

// rideTime is how recent other traffic must be for a heartbeat to be sent along with it.
// The radio of a phone is still awake then, so the heartbeat does not wake it.
const rideTime = 2 * time.Second

// beat does the work of visit for a client that supports the adaptive heartbeat. Caller
// holds mu.
func (s *Session) beat(now time.Time) (next time.Time) {
	p, cfg := s.pace, &s.srv.cfg
	if s.beatQueued { // the heartbeat is not sent yet; the transport closes connections that accept no bytes
		return now.Add(cfg.HeartbeatTimeout)
	}
	if s.asked != 0 {
		if next = s.await(now); !next.IsZero() {
			return next
		}
	}
	if p.rests {
		p.rests = false
		return steady.Time(s.seen.Load()).Add(p.tracker.Interval())
	}
	e := s.applyChanges(now)
	seen, sent := s.seen.Load(), s.sent.Load()
	unheard, silence := now.Sub(steady.Time(seen)), now.Sub(steady.Time(max(seen, sent)))
	interval := p.tracker.Interval()
	if p.early > 0 {
		interval = min(interval, p.early)
	}
	rides := unheard >= cfg.Heartbeat && now.Sub(steady.Time(sent)) < rideTime
	if unheard >= interval || rides {
		s.sendBeat(silence, e, now)
		return now.Add(p.repeat)
	}
	next = now.Add(interval - unheard)
	// Other traffic may follow and carry a heartbeat along, so check again after Config.Heartbeat.
	// This is not needed after a full silence: then the next one will probably be full too.
	if silence < cfg.Heartbeat && (!p.measures || unheard >= cfg.Heartbeat) {
		next = earlier(next, now.Add(cfg.Heartbeat-unheard%cfg.Heartbeat))
	}
	return next
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// sendBeat sends a heartbeat after a silence, and plans the next one from the class's
// estimate. Caller holds mu.
func (s *Session) sendBeat(silence time.Duration, e heartbeat.Estimate, now time.Time) {
	p := s.pace
	p.seq = max(p.seq+1, 1)
	p.slack, p.repeat, p.silence, p.first = p.tracker.Watchdog()-p.tracker.Interval(), p.tracker.Repeat(), silence, 0
	// The client's interval may be a little shorter than the planned one.
	p.measures = silence >= p.tracker.Interval()*9/10 && p.tracker.Counts(silence, now)
	if !p.measures {
		silence = 0
	}
	if p.tracker.Sent(silence); p.measures {
		s.plan(e, now)
	}
	p.early = 0
	s.srv.met.saved.Add(max(0, float64(silence/s.srv.cfg.Heartbeat)-1))
	s.pushBeat()
}

func (s *Session) pushBeat() {
	p := s.pace
	s.sendHeartbeat(&wire.Heartbeat{
		IntervalMs: ms(p.tracker.Interval()), Seq: p.seq, WatchdogMs: ms(p.tracker.Watchdog()), Memory: s.memory(), TrialMs: s.trialMS(),
	})
}

// sendHeartbeat sends a heartbeat of any kind: fixed, adaptive or that of a trial. Caller
// holds mu.
func (s *Session) sendHeartbeat(h *wire.Heartbeat) {
	s.beatQueued = true
	s.pushLocked(&wire.ServerFrame{Body: &wire.ServerFrame_Heartbeat{Heartbeat: h}})
	s.flush()
	s.srv.met.heartbeats.Inc()
}

// await checks a heartbeat that has no answer. It returns when to check again, or zero if
// there is nothing to wait for. Caller holds mu.
func (s *Session) await(now time.Time) time.Time {
	p := s.pace
	if late := steady.Time(s.asked).Add(p.repeat); now.Before(late) {
		return late
	}
	if s.seen.Load() >= s.asked { // the client has sent another frame since, so it is alive
		s.asked = 0
		return time.Time{}
	}
	if p.first == 0 {
		p.first = s.asked
	}
	if p.tracker.Unanswered() {
		s.pushBeat()
		return now.Add(p.repeat)
	}
	// If the client pings on this connection before the time is over, the connection
	// stays open.
	patience := p.slack + s.srv.cfg.HeartbeatTimeout
	if end := steady.Time(p.first).Add(patience); now.Before(end) {
		return end
	}
	s.endLocked(protocol.Errorf(protocol.CloseHeartbeat, "no answer to the heartbeat within %v", patience))
	return now.Add(s.srv.cfg.HeartbeatTimeout)
}

// firstAsked returns when the unanswered heartbeat was first sent. Caller holds mu.
func (s *Session) firstAsked() time.Time {
	if s.pace.first != 0 {
		return steady.Time(s.pace.first)
	}
	return steady.Time(s.asked)
}

// answered handles the client's answer to a heartbeat.
func (s *Session) answered(a *wire.HeartbeatAck) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.pace
	if p == nil || s.asked == 0 || a.GetSeq() != p.seq {
		return
	}
	now, first := steady.Time(s.srv.clock.Load()), s.firstAsked()
	s.asked = 0
	if s.before >= steady.Nano(first) && now.Sub(first) >= p.repeat {
		// The client sent a frame before it answered. That frame may have opened a path
		// for the heartbeat, so the answer does not prove that the connection survived
		// the silence.
		p.tracker.Sent(0)
	}
	s.srv.observe(p, p.tracker.Answered(*p.rules, fromMS(a.GetLateMs()), now), now)
	// Over UDP the client's port may have changed. And a heartbeat that was sent before
	// an alarm was planned from an estimate that is no longer valid.
	p.rests = p.measures && !s.overUDP() && s.srv.alarmed.Load() < steady.Nano(first)
}

// pinged handles a ping. It may mean that the client has missed a heartbeat: the network
// had dropped the connection's state, and created it again for the ping.
func (s *Session) pinged() {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.pace
	if p == nil || s.asked == 0 || !p.measures {
		return
	}
	now := steady.Time(s.srv.clock.Load())
	if now.Sub(s.firstAsked()) < p.slack/2 {
		return // too early to mean that: the answer is probably on its way
	}
	s.asked, p.wake = 0, 0
	s.failed(heartbeat.Failure{Silence: p.silence, Ping: heartbeat.Answered}, now)
	s.plan(s.srv.classes.Estimate(p.class, now), now)
	s.pushPolicy(0)
}

// failed records a lost heartbeat or connection. Caller holds mu.
func (s *Session) failed(f heartbeat.Failure, now time.Time) {
	verdict, o := s.pace.tracker.Failed(*s.pace.rules, f, now)
	s.srv.met.losses.WithLabelValues(verdict.String()).Inc()
	s.srv.observe(s.pace, o, now)
}

// plan sets the next interval from the class's current estimate. Caller holds mu.
func (s *Session) plan(e heartbeat.Estimate, now time.Time) {
	p := s.pace
	p.version = e.Version
	interval := p.tracker.Plan(*p.rules, e, now, rand.Float64())
	s.longer.Store(int64(max(interval-s.srv.cfg.Heartbeat, 0)))
	p.granted.Observe(interval.Seconds())
}

// pushPolicy adds the heartbeat policy to the output: as the reply to command id or, if
// id is 0, as a push. Caller holds mu, and flushes.
func (s *Session) pushPolicy(id uint64) {
	s.pushLocked(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_HeartbeatPolicy{HeartbeatPolicy: s.heartbeatPolicy()}})
}

func (s *Session) heartbeatPolicy() *wire.HeartbeatPolicy {
	cfg := &s.srv.cfg
	if s.pace == nil {
		return &wire.HeartbeatPolicy{IntervalMs: ms(cfg.Heartbeat), TimeoutMs: ms(cfg.HeartbeatTimeout)}
	}
	l := &s.pace.tracker
	return &wire.HeartbeatPolicy{
		IntervalMs: ms(l.Interval()), TimeoutMs: ms(cfg.HeartbeatTimeout), WatchdogMs: ms(l.Watchdog()),
		Memory: s.memory(), Server: serverName(s.srv.core.Incarnation()), TrialMs: s.trialMS(),
	}
}

// memory returns what the client should store for its next connection. Caller holds mu.
func (s *Session) memory() *wire.HeartbeatMemory {
	saved := s.pace.tracker.Saved(*s.pace.rules, steady.Time(s.srv.clock.Load()))
	return &wire.HeartbeatMemory{ProvenMs: ms(saved.Proven), DeadMs: ms(saved.Dead), State: saved.State}
}

func ms(d time.Duration) uint32 { return uint32(d.Milliseconds()) }

// serverName identifies an edge process. A client sends it later to name the process that
// it was connected to.
func serverName(incarnation uint64) string { return strconv.FormatUint(incarnation, 36) }
