package session

import (
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A trial is a connection that tests whether the client's network keeps a connection open
// during a long silence. Its only traffic after the handshake is one heartbeat at the end
// of that silence. This way the client's main connection is not put at risk by the test.

// beatTrial does the work of visit for a trial. Caller holds mu.
func (s *Session) beatTrial(now time.Time) (next time.Time) {
	timeout := s.srv.cfg.HeartbeatTimeout
	silence := now.Sub(steady.Time(max(s.seen.Load(), s.sent.Load())))
	switch {
	case s.beatQueued:
	case s.asked != 0 && now.Sub(steady.Time(s.asked)) >= timeout:
		s.endLocked(protocol.Errorf(protocol.CloseHeartbeat, "the trial connection has served its purpose"))
	case s.asked == 0 && silence < s.trial:
		return now.Add(s.trial - silence)
	case s.asked == 0:
		s.sendHeartbeat(&wire.Heartbeat{IntervalMs: ms(s.trial), Seq: 1})
	}
	return now.Add(timeout)
}

// trialEnded handles the result of a trial, which the client reports on its main connection.
func (s *Session) trialEnded(id uint64, t *wire.HeartbeatTrial) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase != connected {
		return
	}
	if p := s.pace; p != nil {
		now := steady.Time(s.srv.clock.Load())
		s.srv.observe(p, p.tracker.Probed(*p.rules, fromMS(t.GetSilenceMs()), t.GetOutlived(), now), now)
		s.plan(s.srv.classes.Estimate(p.class, now), now)
		s.visitSoon()
	}
	s.pushPolicy(id)
	s.flush()
}

// trialMS returns the silence that the client should test next, in milliseconds; 0: none.
// Caller holds mu.
func (s *Session) trialMS() uint32 {
	silence, ok := s.pace.tracker.Probe(*s.pace.rules, steady.Time(s.srv.clock.Load()))
	if !ok {
		return 0
	}
	return ms(silence)
}
