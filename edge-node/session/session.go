package session

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

type phase uint8

const (
	handshaking phase = iota // only the connect command is accepted
	connected                // the token was accepted
	closing                  // a close frame has been sent
	ended                    // the connection is gone
)

// A Session is one client connection. It implements transport.Handler,
// hub.Owner and upstream.Owner.
type Session struct {
	// Set by Accept, never changed.
	srv       *Server
	conn      transport.Conn
	format    transport.Format
	transport string
	address   string // key by which the connection is counted; empty: not counted

	seen atomic.Int64 // steady.Nano, coarse: last frame from the client
	sent atomic.Int64 // last bytes to the client

	// longer is how much longer than Config.Heartbeat the client may be silent, in
	// nanoseconds.
	longer atomic.Int64

	// Owned by OnFrame.
	before   int64 // steady.Nano: when the frame before this one arrived
	budget   int32 // frames that may still arrive at once; negative: frames over the limit
	budgetAt int64 // steady.Nano: when budget was last increased
	to       recipient

	due int64 // owned by the wheel: the slot that the session is in

	// rights is held while the client's rights are checked. A token and a policy may
	// change at the same time, and the last check must see both changes. It is taken
	// before mu.
	rights sync.Mutex

	checkQueues // has mu, which guards the fields below too
	phase       phase
	claims      *auth.Claims
	id          string
	out         []byte        // frames that wait for the connection
	admit       []*hub.Member // members whose joined reply is in out
	rooms       []joinedRoom  // rooms joined or being joined
	orders      []order       // rooms in which the client uses order numbers
	open        int32         // publishes not answered
	beatQueued  bool          // a heartbeat is in out
	asked       int64         // when the unanswered heartbeat was sent; 0: there is none
	pace        *pace         // nil: heartbeats have the fixed interval
	trial       time.Duration // the silence that this connection tests; 0: an ordinary connection
}

// A joinedRoom is a room that the session has joined or is joining.
type joinedRoom struct {
	room             string
	moderatedRoom    string // if this is a moderation feed, the room that it belongs to
	member           *hub.Member
	current          roomRole // the client's role in the room
	joined           bool
	pendingSanctions []*wire.Sanction // sanctions that arrived during the join
}

// OnFrame handles one frame of the client.
func (s *Session) OnFrame(frame []byte) {
	defer s.guard()
	if s.srv.cfg.Outage.Active() {
		return
	}
	now := s.srv.clock.Load()
	s.before = s.seen.Swap(now)
	s.recordSilence(now)
	s.spend(now)
	var p protocol.Publish
	if s.format.Encoding() == protocol.Proto && p.Decode(frame) {
		if s.acceptsCommands() && s.readsReplies(p.ID) {
			s.publish(&p)
		}
		return
	}
	f, err := protocol.DecodeClient(s.format.Encoding(), frame)
	if err != nil {
		s.malformed(f, err)
		return
	}
	s.command(f)
}

// holdEvery sets the smallest excess of frames for which reading is paused: 1/holdEvery
// of a second's frames. Shorter pauses would cost more than handling the frames.
const holdEvery = 50

// spend takes one frame from the budget. A client that has used up its budget is neither
// refused nor disconnected: the server pauses reading from the connection, so that frames
// are handled as fast as the budget grows.
func (s *Session) spend(now int64) {
	if gained := time.Duration(now-s.budgetAt).Seconds() * float64(s.srv.cfg.FrameRate); gained >= 1 {
		s.budget = int32(min(float64(s.budget)+gained, float64(s.srv.cfg.FrameBurst)))
		s.budgetAt = now
	}
	s.budget--
	if debt := -int(s.budget); debt > s.srv.cfg.FrameRate/holdEvery {
		s.srv.met.paused.Inc()
		s.conn.Hold(time.Duration(debt) * time.Second / time.Duration(s.srv.cfg.FrameRate))
	}
}

// afford takes n more frames from the budget, for a command that costs more than others.
// It returns false if the budget is too small.
func (s *Session) afford(n int32) bool {
	if s.budget < n {
		return false
	}
	s.budget -= n
	return true
}

func (s *Session) malformed(f *wire.ClientFrame, err error) {
	e, ok := errors.AsType[*protocol.Error](err)
	if !ok {
		e = protocol.Errorf(protocol.Malformed, "the frame cannot be read")
	}
	if f.GetId() != 0 && s.is(connected) { // only this command is refused
		if p := f.GetPublish(); p != nil {
			e = s.skipUnreadable(p, e)
		}
		s.refuse(f.GetId(), e)
		return
	}
	s.end(&protocol.Error{Code: protocol.CloseMalformed, Message: e.Message})
}

// OnWritable sends the frames that the connection did not accept before.
func (s *Session) OnWritable() {
	defer s.guard()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush()
	if len(s.out) > 0 || s.phase != connected {
		return
	}
	for _, seat := range s.rooms {
		if seat.joined {
			seat.member.Writable()
		}
	}
}

// OnClose ends the session after its connection has closed.
func (s *Session) OnClose(err error) {
	defer s.guard()
	s.mu.Lock()
	s.phase = ended
	claims, seats := s.claims, s.rooms
	s.out, s.admit, s.rooms, s.orders = nil, nil, nil, nil
	s.drop()
	s.endHeartbeat()
	s.mu.Unlock()

	reason := "client"
	if e, ok := errors.AsType[*protocol.Error](err); ok && e.Code >= 4000 {
		reason = e.Code.Name()
	}
	s.srv.met.closed.WithLabelValues(reason).Inc()
	s.srv.met.sessions.WithLabelValues(s.transport).Dec()
	for _, seat := range seats {
		if seat.joined {
			s.srv.hub.Leave(seat.member)
		} // a room that is still being joined is left when the hub answers
	}
	if claims != nil {
		s.srv.users.leave(claims.User, s)
	}
	if s.address != "" {
		s.srv.addresses.Release(s.address)
	}
	s.srv.count.Add(-1)
}

// guard recovers from a panic and closes only the session that caused it.
func (s *Session) guard() {
	if p := recover(); p != nil {
		s.srv.met.panics.Inc()
		s.srv.log.Error("panic in a session", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
		e := protocol.Errorf(protocol.CloseInternal, "internal server error; connect again")
		s.conn.CloseWith(s.srv.CloseImage(s.format, s.overUDP(), e), e.Code)
	}
}

func (s *Session) is(p phase) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.phase == p
}

// end sends a close frame with the reason and closes the connection. OnClose follows.
func (s *Session) end(err *protocol.Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endLocked(err)
}

func (s *Session) endLocked(err *protocol.Error) {
	if s.phase >= closing {
		return
	}
	s.phase = closing
	image := s.srv.CloseImage(s.format, s.overUDP(), err)
	if len(s.out) > 0 { // send the waiting replies first
		image = append(s.format.AppendImage(nil, s.out), image...)
		s.out = nil
	}
	s.conn.CloseWith(image, err.Code)
}

// reply sends a frame, or keeps it until the connection can accept it.
func (s *Session) reply(frame *wire.ServerFrame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase >= closing {
		return
	}
	s.pushLocked(frame)
	s.flush()
}

// pushLocked adds a frame to the waiting ones. Caller holds mu.
func (s *Session) pushLocked(frame *wire.ServerFrame) {
	s.out = protocol.AppendServer(s.out, s.format.Encoding(), frame)
}

func (s *Session) refuse(id uint64, err *protocol.Error) {
	s.srv.met.refused.WithLabelValues(err.Code.Name()).Inc()
	s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Error{Error: protocol.WireError(err)}})
}

// flush sends the waiting frames. Members whose reply to join has been sent start to
// receive messages. Caller holds mu.
func (s *Session) flush() {
	if len(s.out) == 0 {
		return
	}
	image := s.out
	if s.format != transport.Stream {
		image = s.format.AppendImage(make([]byte, 0, len(s.out)+transport.ImageOverhead), s.out)
	}
	switch err := s.conn.Send(image); {
	case err == nil:
		s.out = nil // the connection now owns the buffer
		now := s.srv.clock.Load()
		s.sent.Store(now)
		if s.beatQueued {
			s.beatQueued, s.asked = false, now
		}
		admit := s.admit
		s.admit = nil
		for _, m := range admit {
			m.Activate()
		}
	case errors.Is(err, transport.ErrBusy):
		if len(s.out) > 2*s.srv.cfg.Outbox {
			s.srv.met.outbox.Inc()
			s.endLocked(protocol.Errorf(protocol.CloseSlow, "this connection does not read its replies"))
		}
	}
}

// full reports whether too many replies wait because the client does not read them.
func (s *Session) full() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.out) > s.srv.cfg.Outbox
}

// visit does the work that is due, and returns when the next visit is due; zero if the
// session has ended.
func (s *Session) visit(now time.Time) (next time.Time) {
	defer s.guard()
	cfg := &s.srv.cfg
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase == ended {
		return time.Time{}
	}
	if s.phase != connected { // the transport limits how long these phases last
		return now.Add(cfg.Heartbeat)
	}
	expires := s.claims.Expires
	switch {
	case !expires.IsZero() && now.After(expires.Add(cfg.ExpiryGrace)):
		s.endLocked(protocol.Errorf(protocol.CloseTokenExpired, "the token has expired; connect with a new one"))
		return now.Add(cfg.Heartbeat)
	case s.trial > 0:
		next = s.beatTrial(now)
	case s.pace != nil:
		next = s.beat(now)
	default:
		next = s.beatFixed(now)
	}
	if !expires.IsZero() {
		next = earlier(next, expires.Add(cfg.ExpiryGrace))
	}
	return next
}

// beatFixed does the work of visit for a client that does not support the adaptive
// heartbeat. Caller holds mu.
func (s *Session) beatFixed(now time.Time) (next time.Time) {
	cfg := &s.srv.cfg
	seen, sent := s.seen.Load(), s.sent.Load()
	if s.asked != 0 && seen >= s.asked {
		s.asked = 0
	}
	// A heartbeat is due when either side has been silent. Only frames from the client
	// show that it is alive, so a client that only listens needs heartbeats however much
	// it receives. A client that only publishes needs them to know that the server is
	// alive.
	quiet := now.Sub(steady.Time(min(seen, sent)))
	switch {
	case s.asked != 0 && now.Sub(steady.Time(s.asked)) >= cfg.HeartbeatTimeout:
		s.endLocked(protocol.Errorf(protocol.CloseHeartbeat, "no answer to the heartbeat within %v", cfg.HeartbeatTimeout))
	case s.asked == 0 && !s.beatQueued && quiet >= cfg.Heartbeat:
		s.sendHeartbeat(&wire.Heartbeat{IntervalMs: ms(cfg.Heartbeat)})
		quiet = 0
	}
	switch {
	case s.asked != 0:
		return steady.Time(s.asked).Add(cfg.HeartbeatTimeout)
	case s.beatQueued: // the heartbeat is not sent yet; the transport closes connections that accept no bytes
		return now.Add(cfg.HeartbeatTimeout)
	}
	return now.Add(cfg.Heartbeat - quiet)
}
