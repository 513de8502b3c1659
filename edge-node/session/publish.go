package session

import (
	"cmp"
	"time"

	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// An order is the state of a client's order numbers in one room. next is the expected
// number. After a permanent refusal the client may use the refused number again or
// continue with the following one, so next+skip is accepted too.
type order struct {
	room string
	next uint64
	skip uint64 // 0 or 1
}

// A recipient is the room of the last publish. It is kept because clients rarely change
// the room: the name has been checked already.
type recipient struct {
	room string
	rate string // key of the user's rate limit in the room
}

// publish sends a message to core. The client gets its reply when core has answered.
func (s *Session) publish(p *protocol.Publish) {
	err := planted(s)
	if err == nil {
		err = s.submit(p)
	}
	if err != nil {
		s.refuse(p.ID, err)
	}
}

func (s *Session) submit(p *protocol.Publish) *protocol.Error {
	claims, now := s.who(), time.Now()
	if string(p.Room) != s.to.room || len(p.Room) == 0 {
		room := string(p.Room)
		if _, err := protocol.CanonicalRoom(room); err != nil {
			return asError(err)
		}
		s.to = recipient{room: room, rate: rateKey(claims.User, room)}
	}
	room := s.to.room
	err := s.checkOrder(room, p.Order)
	if err != nil {
		return err
	}
	may, err := s.permit(p, now)
	if err != nil {
		return s.skip(room, p.Order, err)
	}
	message := upstream.Message{User: claims.User, Name: claims.Name, Key: p.Key, Kind: p.Kind, Text: p.Text, Data: p.Data, Rank: uint32(may.rank)}
	v, err := s.srv.judge(room, may.policy, &message)
	if err != nil {
		return s.skip(room, p.Order, err)
	}
	timeout := s.srv.cfg.PublishTimeout
	if p.TimeoutMS > 0 {
		timeout = time.Duration(p.TimeoutMS) * time.Millisecond
	}
	// mu is held from the check of the order until the publish is in the lane, or in the
	// room's check queue. Upstream continues with a room's later publishes only after
	// Answered has returned for a refused one, so no publish can overtake it.
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkOrderLocked(room, p.Order); err != nil {
		return err
	}
	if s.open >= int32(s.srv.cfg.Outstanding) {
		return &protocol.Error{Code: protocol.Overloaded, Message: "too many messages are unanswered; wait for their answers", RetryAfter: 100}
	}
	out := upstream.Publish{Room: room, Deadline: now.Add(timeout), Owner: s, ID: p.ID, Order: p.Order, Taken: now}
	if p.Order != 0 {
		out.Line = s
	}
	if parent, chosen := s.srv.chooseTrace(claims, room, p.Traceparent, now); chosen {
		out.Trace = beginTrace(parent, &out, may.policy)
		out.Trace.Set(trace.AttrSize, len(p.Text)+len(p.Data))
	}
	if err := s.srv.forward(s, &out, &message, may.policy, &v); err != nil {
		return err
	}
	s.open++
	if o := s.order(room); o != nil && p.Order != 0 {
		o.next, o.skip = p.Order+1, 0
	}
	return nil
}

// judge applies the filter rules to a message. Moderators see a message that is blocked.
func (s *Server) judge(room string, policy *rpc.Policy, m *upstream.Message) (verdict, *protocol.Error) {
	v := verdict{Outcome: s.cfg.Rules.Judge(room, policy, m.Text)}
	if v.Action == filter.Block {
		s.moderationFeed.report(room, s.moderationFeed.item(room, m, &v))
		return v, blocked()
	}
	return v, nil
}

// permit checks everything except the order and the filter rules.
func (s *Session) permit(p *protocol.Publish, now time.Time) (permission, *protocol.Error) {
	may, err := s.allowed(token.Publish, s.to.room)
	if err == nil {
		err = checkFields(p, may.policy)
	}
	if err == nil {
		err = s.srv.checkSanctions(s.who().User, s.to.room, may.rank)
	}
	if err == nil {
		err = s.srv.allowPublish(s.to.rate, s.to.room, may.rank, may.policy, now)
	}
	return may, err
}

// skipUnreadable skips a publish of which only the room and the order could be read, so that
// the later ones are not blocked.
func (s *Session) skipUnreadable(p *wire.Publish, err *protocol.Error) *protocol.Error {
	if _, bad := protocol.CanonicalRoom(p.GetRoom()); bad != nil {
		return err
	}
	if late := s.checkOrder(p.GetRoom(), p.GetOrder()); late != nil {
		return late
	}
	return s.skip(p.GetRoom(), p.GetOrder(), err)
}

// skip counts a publish that this edge refuses, so that the client can continue with the
// next order number.
func (s *Session) skip(room string, order uint64, err *protocol.Error) *protocol.Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o := s.order(room); o != nil && order != 0 {
		o.next, o.skip = order, 0
		if !err.Code.Temporary() {
			o.skip = 1
		}
	}
	return err
}

// checkFields validates the fields of a publish.
func checkFields(p *protocol.Publish, policy *rpc.Policy) *protocol.Error {
	if err := protocol.CheckKey(p.Key); err != nil {
		return asError(err)
	}
	if err := protocol.CheckKind(p.Kind); err != nil {
		return asError(err)
	}
	limit := messageSize(policy)
	switch size := len(p.Text) + len(p.Data); {
	case size > limit:
		return protocol.Errorf(protocol.TooLarge, "the message has %d bytes, but this room accepts at most %d", size, limit)
	case size == 0 && len(p.Kind) == 0:
		return protocol.Errorf(protocol.BadArgument, "a message must have a text, data or a kind")
	case p.TimeoutMS > uint32(protocol.MaxPublishTimeout.Milliseconds()):
		return protocol.Errorf(protocol.BadArgument, "timeout_ms must be at most %d", protocol.MaxPublishTimeout.Milliseconds())
	}
	return nil
}

// messageSize returns the largest message that a room accepts, in bytes.
func messageSize(policy *rpc.Policy) int {
	return min(cmp.Or(int(policy.GetMessageBytes()), defaultSize), protocol.MaxMessage)
}

// checkOrder refuses a publish whose order number is not the next one of its room.
func (s *Session) checkOrder(room string, n uint64) *protocol.Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checkOrderLocked(room, n)
}

// checkOrderLocked is the variant of checkOrder for callers that hold mu.
func (s *Session) checkOrderLocked(room string, n uint64) *protocol.Error {
	if n == 0 {
		return nil
	}
	o := s.order(room)
	if o == nil {
		if len(s.orders) >= s.srv.cfg.Rooms {
			return protocol.Errorf(protocol.TooManyRooms, "one connection may use order numbers in at most %d rooms", s.srv.cfg.Rooms)
		}
		s.orders = append(s.orders, order{room: room, next: 1})
		o = &s.orders[len(s.orders)-1]
	}
	if n < o.next || n > o.next+o.skip {
		return protocol.Errorf(protocol.OutOfOrder, "expected order %d, got %d", o.next, n)
	}
	return nil
}

// order returns the state of a room's order numbers, or nil if it has none. Caller holds
// mu.
func (s *Session) order(room string) *order {
	for i := range s.orders {
		if s.orders[i].room == room {
			return &s.orders[i]
		}
	}
	return nil
}

// Answered implements upstream.Owner: core has answered. The reply waits for Flush, which
// sends several together.
func (s *Session) Answered(p *upstream.Publish, r *rpc.Result) {
	defer s.guard()
	code := protocol.Code(r.GetCode())
	s.srv.noteSlowMode(p.Room, r.GetSlowModeMs())
	if code != protocol.OK {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.refusePublishLocked(p, publishError(code, r))
		return
	}
	s.srv.met.published.Inc()
	took := time.Since(p.Taken)
	trace.Observe(s.srv.met.publishing, took.Seconds(), s.srv.endTrace(p, r, code, took))
	survive := s.srv.survive(p.Room)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open--
	if s.phase == connected {
		s.out = protocol.AppendPublished(s.out, s.format.Encoding(), p.ID, p.Room, r.GetSeq(), r.GetTimeMs(), survive, r.GetEpoch(), r.GetDuplicate(), masked(p), p.Masked)
	}
}

// masked returns the verdict for the client's reply: mask, or nothing.
func masked(p *upstream.Publish) string {
	if p.Masked == "" {
		return ""
	}
	return protocol.VerdictMask
}

// refusePublishLocked refuses a publish whose order number was counted already. Caller
// holds mu.
func (s *Session) refusePublishLocked(p *upstream.Publish, err *protocol.Error) {
	s.srv.met.refused.WithLabelValues(err.Code.Name()).Inc()
	s.srv.endTrace(p, nil, err.Code, time.Since(p.Taken))
	s.open--
	// After a temporary refusal the same number is expected again. After a permanent
	// refusal the number is used up.
	if o := s.order(p.Room); o != nil && p.Order != 0 && p.Order < o.next && err.Code.Temporary() {
		o.next, o.skip = p.Order, 0
	}
	if s.phase == connected {
		s.out = protocol.AppendError(s.out, s.format.Encoding(), p.ID, err)
	}
	if err.Code.Temporary() {
		refuseQueue(s, p.Room)
	}
}

// Flush implements upstream.Owner.
func (s *Session) Flush() {
	defer s.guard()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flushLocked()
}

// flushLocked implements publisher.
func (s *Session) flushLocked() {
	if s.phase == connected {
		s.flush()
	}
}

func (s *Session) maxQueued() int { return maxWaiting }

func (s *Server) survive(room string) string {
	if r := s.hub.Room(room); r != nil {
		if survive := r.Survive(); survive != "" {
			return survive
		}
	}
	return s.core.Survive()
}
