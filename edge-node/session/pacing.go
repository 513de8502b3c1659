package session

import (
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
	"unique"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/peer/idle"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// beginHeartbeat starts the heartbeat of a new connection and returns its policy. Clients
// that send no heartbeat information get the fixed interval.
func (s *Session) beginHeartbeat(c *wire.Connect, user string) *wire.HeartbeatPolicy {
	hello := c.GetHeartbeat()
	if hello == nil || s.srv.cfg.Pace.Fixed {
		return s.heartbeatPolicy()
	}
	if hello.GetLost() != nil {
		s.srv.users.closeLost(user, c.GetResume())
	}
	if path := s.path(); path != nil {
		path.LetIdle()
	}
	now := steady.Time(s.srv.clock.Load())
	if silence := fromMS(hello.GetTrialMs()); silence > 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.trial = min(silence, heartbeat.MaxCap)
		s.srv.wheel.add(s, now.Add(s.trial))
		return s.heartbeatPolicy()
	}
	p := &pace{foreground: !hello.GetBackground(), trials: hello.GetTrials(), source: s.source(user), at: addressOf(s.remote())}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pace = p
	known := hello.GetMemory()
	e := s.enterNetwork(accessOf(c.GetNetwork()), heartbeat.Saved{
		Proven: fromMS(known.GetProvenMs()), Dead: fromMS(known.GetDeadMs()), State: known.GetState(),
	}, now)
	if f, ok := s.srv.failureOf(hello.GetLost()); ok {
		s.failed(f, now)
	}
	s.setMode()
	s.plan(e, now)
	p.early = s.srv.phase(p.tracker.Interval(), now)
	s.srv.wheel.add(s, now.Add(p.early))
	return s.heartbeatPolicy()
}

// enterNetwork starts to measure the network that the client is in. Caller holds mu.
func (s *Session) enterNetwork(access idle.Access, saved heartbeat.Saved, now time.Time) heartbeat.Estimate {
	p, kind := s.pace, idle.TransportNamed(s.conn.Info().Kind().Class)
	p.rules = &s.srv.rules[kind]
	if kind == idle.WebTransport && s.conn.Info().Origin != "" {
		p.rules = &s.srv.browserRules
	}
	p.class = s.srv.networks.class(kind, p.at.ip, access)
	p.class.Network = unique.Make(p.class.Network).Value() // all sessions share one string, which stays in the processor's cache
	p.granted = s.srv.met.intervals.WithLabelValues(s.srv.networks.label(p.class)...)
	e, prober := s.srv.classes.Join(p.class, now, rand.Float64())
	p.tracker, p.mode = heartbeat.Begin(*p.rules, e, saved, prober, now), 0
	return e
}

// endHeartbeat removes the session from its class. Caller holds mu.
func (s *Session) endHeartbeat() {
	if s.pace != nil {
		s.srv.classes.Leave(s.pace.class, steady.Time(s.srv.clock.Load()))
		s.pace = nil
	}
}

// switchMode handles the application's change between foreground and background.
func (s *Session) switchMode(id uint64, m *wire.HeartbeatMode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase != connected {
		return
	}
	if s.pace != nil {
		s.pace.rests = false
		now := steady.Time(s.srv.clock.Load())
		if s.pace.foreground = !m.GetBackground(); s.setMode() {
			s.plan(s.srv.classes.Estimate(s.pace.class, now), now)
		}
		s.srv.wheel.add(s, now.Add(s.srv.cfg.Heartbeat))
	}
	s.pushPolicy(id)
	s.flush()
}

// setMode passes the needs of the client and its rooms to the tracker, and reports whether
// they have changed. Caller holds mu.
func (s *Session) setMode() bool {
	var mode heartbeat.Mode
	if s.pace.foreground {
		mode |= heartbeat.Foreground
	}
	if s.pace.trials {
		mode |= heartbeat.SideFlow
	}
	for i := range s.rooms {
		if s.rooms[i].joined && s.rooms[i].member.Room().Policy().GetPresenceEvents() {
			mode |= heartbeat.Presence
			break
		}
	}
	if mode == s.pace.mode {
		return false
	}
	s.pace.mode = mode
	s.pace.tracker.SetMode(mode)
	return true
}

// visitSoon schedules a visit after Config.Heartbeat, because the session's rooms have
// changed. Caller holds mu.
func (s *Session) visitSoon() {
	if s.pace != nil {
		s.pace.rests = false
		s.srv.wheel.add(s, steady.Time(s.srv.clock.Load()).Add(s.srv.cfg.Heartbeat))
	}
}

// applyChanges applies changes of the client's rooms, class and address. It returns the
// class's estimate. Caller holds mu.
func (s *Session) applyChanges(now time.Time) heartbeat.Estimate {
	p := s.pace
	changed := s.setMode()
	if at := s.currentAddress(); at != p.at {
		same := at.ip == p.at.ip
		p.at = at
		if same {
			if p.wake > 0 {
				o := p.tracker.Rebound(*p.rules, p.wake, now)
				s.srv.met.losses.WithLabelValues("rebound").Inc()
				s.srv.observe(p, o, now)
			}
		} else {
			s.srv.classes.Leave(p.class, now)
			s.enterNetwork(p.class.Access, heartbeat.Saved{}, now)
			s.setMode()
		}
		changed = true
	}
	p.wake = 0
	e := s.srv.classes.Estimate(p.class, now)
	if !changed && !e.Probe && e.Version == p.version {
		return e
	}
	// The client learns the new interval from the next heartbeat, because a push would
	// wake up its radio. Until then, no silence may be longer than the interval that the
	// client knows.
	told := p.tracker.Interval()
	if s.plan(e, now); p.early == 0 && p.tracker.Interval() > told {
		p.early = told
	}
	return e
}

// currentAddress returns the client's address. It can change only over UDP.
func (s *Session) currentAddress() address {
	if !s.overUDP() {
		return s.pace.at
	}
	return addressOf(s.remote())
}

// recordSilence records a silence that ended with a frame from the client. If the network
// had dropped the connection's state during the silence, the client has a new port. QUIC
// reports the new port a moment later, so the session is visited a second later.
func (s *Session) recordSilence(now int64) {
	if now-s.before < int64(time.Second) || !s.overUDP() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pace == nil {
		return
	}
	silence := time.Duration(now - max(s.before, s.sent.Load()))
	if s.asked != 0 {
		silence = s.pace.silence // the heartbeat and frames after it may have been lost
	}
	s.pace.wake = max(s.pace.wake, silence)
	if silence >= s.pace.rules.Floor {
		s.srv.wheel.add(s, steady.Time(now).Add(time.Second))
	}
}

// failureOf converts a client's report about the end of its last connection.
func (s *Server) failureOf(lost *wire.HeartbeatLoss) (f heartbeat.Failure, ok bool) {
	f = heartbeat.Failure{
		Silence: fromMS(lost.GetIntervalMs()), Reconnect: fromMS(lost.GetAwayMs()), OtherNetwork: lost.GetMoved(),
		OtherServer: !s.serves(lost.GetServer()),
	}
	switch lost.GetHow() {
	case "silent":
		f.Ping = heartbeat.Silent
	case "reset":
		f.Ping = heartbeat.Reset
	case "closed":
		f.Ping = heartbeat.NoPing
	default:
		return f, false
	}
	return f, true
}

// serves reports whether the edge process with this name is still running. If not, the
// client's last connection did not end because of the network.
func (s *Server) serves(name string) bool {
	if name == serverName(s.core.Incarnation()) {
		return true
	}
	for _, e := range s.core.State().GetEdges() {
		if !e.GetDraining() && serverName(e.GetIncarnation()) == name {
			return true
		}
	}
	return false
}

// observe adds an observation to a class. If that raises an alarm, all sessions are
// checked soon.
func (s *Server) observe(p *pace, o heartbeat.Observation, now time.Time) {
	if s.classes.Observe(p.class, p.source, o, now) {
		s.log.Warn("many connections from one network were lost at once; sending heartbeats there more often", "class", p.class.String())
		s.alarm()
	}
}

// alarm makes all sessions check their class's estimate soon, because the intervals of
// some are no longer valid.
func (s *Server) alarm() {
	s.alarmed.Store(s.clock.Load())
	s.alarmPending.Store(true)
}

// scheduleAll schedules a visit to every session, spread over Config.Heartbeat. Only the
// goroutine that runs the wheel may call it, between two visits: at other times some
// sessions are in no slot.
func (s *Server) scheduleAll(now time.Time) {
	for _, c := range s.wheel.all() {
		c.mu.Lock()
		if c.pace != nil {
			c.pace.rests = false
		}
		c.mu.Unlock()
		s.wheel.add(c, now.Add(rand.N(s.cfg.Heartbeat)))
	}
}

// phase returns the delay of a new connection's first heartbeat. When many clients
// connect at once, their heartbeats are spread over the interval.
func (s *Server) phase(interval time.Duration, now time.Time) time.Duration {
	s.rushing.Lock()
	defer s.rushing.Unlock()
	return time.Duration(s.rush.Phase(now, s.Count()) * float64(interval))
}

// source identifies whose measurement it is, so that one user has little influence.
// Guests are identified by their address, because one client can be any number of guests.
func (s *Session) source(user string) uint64 {
	if _, guests := s.srv.verify.(Host); guests && s.address != "" {
		user = s.address
	}
	return maphash.String(s.srv.seed, user)
}

// path returns the transport's support for measurements, or nil if it has none.
func (s *Session) path() transport.Path {
	w, _ := s.conn.(outageConn)
	p, _ := w.Conn.(transport.Path)
	return p
}

func accessOf(hint string) idle.Access {
	switch strings.ToLower(hint) {
	case "wifi":
		return idle.WiFi
	case "cellular":
		return idle.Cellular
	case "ethernet":
		return idle.Wired
	}
	return idle.UnknownAccess
}

func fromMS(ms uint32) time.Duration { return time.Duration(ms) * time.Millisecond }

// closeLost closes a user's old connection when the client reports that it has lost it and
// continues on a new one. Otherwise the old session would stay in its rooms until its
// next heartbeat.
func (u *users) closeLost(user, resume string) {
	id, _, _ := strings.Cut(resume, resumeUser)
	u.mu.Lock()
	list := slices.Clone(u.of[user])
	u.mu.Unlock()
	for _, other := range list {
		if id != "" && other.name() == id {
			other.end(protocol.Errorf(protocol.CloseHeartbeat, "the client has lost this connection and continues on another one"))
		}
	}
}

func (s *Session) name() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.id
}
