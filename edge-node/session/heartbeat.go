package session

import (
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// beginHeartbeat starts the heartbeat of a new connection and returns its policy. previousID is the id of the session
// that it continues.
func (s *Session) beginHeartbeat(c *wire.Connect, user, previousID string) *wire.HeartbeatPolicy {
	adaptive := s.srv.Heartbeats.Adapts(c)
	// The new connection replaces the previous one, unless it is only a probe connection, which sets TrialMs.
	if hello := c.GetHeartbeat(); adaptive && hello.GetTrialMs() == 0 {
		if old := s.srv.users.sessionOf(user, previousID); old != nil && old != s {
			old.abandon(user, hello.GetLost() != nil)
		}
	}

	client := monitor.Client{User: user, Source: user, Resumes: previousID}
	if _, ok := s.srv.Verifier.(GuestVerifier); ok && s.address != "" {
		client.Source = s.address // one client can be any number of guests
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if adaptive {
		s.beat.Begin(c, client, s.srv.Count(), s.srv.now())
	}
	return s.beat.Policy(s.srv.now())
}

// abandon records that the client continues on another connection. If it has lost this one, the session
// ends now instead of at its next heartbeat. Otherwise the client may still be waiting for replies here.
func (s *Session) abandon(user string, lost bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beat.Ended(monitor.Abandoned, user, s.id, s.srv.now())
	if !lost {
		return
	}

	s.beat.Close(s.srv.now())
	s.endLocked(protocol.Errorf(protocol.CloseHeartbeat, "the client has lost this connection and continues on another one"))
}

// withBeat calls f, which uses s.beat, with mu held.
func (s *Session) withBeat(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// changeHeartbeat applies a command that concerns the heartbeat, and replies with the new policy.
func (s *Session) changeHeartbeat(id uint64, change func(now time.Time)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase != connected {
		return
	}

	now := s.srv.now()
	change(now)
	s.pushLocked(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_HeartbeatPolicy{HeartbeatPolicy: s.beat.Policy(now)}})
	s.flush()
}

// A beatOwner is a Session as the monitor.Owner of its heartbeat. All its methods are called with
// mu held.
type beatOwner Session

func (o *beatOwner) Push(frame *wire.ServerFrame) {
	s := (*Session)(o)
	s.pushLocked(frame)
	s.flush()
}

func (o *beatOwner) End(err *protocol.Error) { (*Session)(o).endLocked(err) }

func (o *beatOwner) Schedule(at time.Time) { o.srv.wheel.add((*Session)(o), at) }

func (o *beatOwner) Transport() transport.Conn {
	if wrapped, ok := o.conn.(outageConn); ok {
		return wrapped.Conn
	}
	return o.conn
}

func (o *beatOwner) ShowsPresence() bool {
	for i := range o.rooms {
		if r := &o.rooms[i]; r.joined && r.member.Room().Policy().GetPresenceEvents() {
			return true
		}
	}
	return false
}
