package session

import (
	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A publisher is a session as the rooms.Publisher of its messages. It checks the client's order
// numbers, and turns outcomes into replies.
type publisher struct {
	*Session
	sender *rooms.Sender // its lock is taken before Session.mu
	orders []order       // rooms in which the client uses order numbers; guarded by Session.mu

	lastCall   chan struct{} // closed when the latest call that callInOrder has started ends; owned by OnFrame
	backlog    backlog       // owned by OnFrame
	rejections rejections
}

// An order is the state of a client's order numbers in one room. next is the expected
// number. After a permanent refusal the client may use the refused number again or
// continue with the following one, so next+skip is accepted too.
type order struct {
	room string
	next uint64
	skip uint64 // 0 or 1
}

// ensurePublisher returns the session's publisher. Only OnFrame may call it.
func (s *Session) ensurePublisher() *publisher {
	if s.publisher == nil {
		s.publisher = &publisher{Session: s, backlog: backlog{drains: s.drains()}}
		s.publisher.sender = s.srv.Rooms.NewSender(s.publisher)
	}
	return s.publisher
}

// publish sends a message to core. The client gets its reply when core has responded.
func (s *Session) publish(m *protocol.Publish, now int64) {
	s.published.Store(uint32(seconds(s.beat.HeardAt())))
	p := s.ensurePublisher()
	err := p.submit(m, now)
	if err == nil {
		return
	}

	p.reject(m.ID, err, now)
	// The queue to core is full, so stop reading for a moment. The pause adds to the age of the unread frames.
	if err == upstream.ErrLaneFull {
		s.conn.Hold(fullLaneBackoff)
		p.backlog.add(fullLaneBackoff, now)
	}
}

// submit waits for the scheduler slot of a publish, checks its order number, and passes it to the sender.
func (p *publisher) submit(m *protocol.Publish, now int64) *protocol.Error {
	// A publish with a bad room name waits for a slot too.
	room, err := p.sender.Room(m.Room)
	rejection := p.awaitPublish(m, room, now)
	if err != nil {
		return err
	}

	// A message that is out of order must not count against a rate limit.
	if m.Order != 0 {
		if err := p.checkOrder(room, m.Order); err != nil {
			return err
		}
	}

	if rejection == nil {
		rejection = p.sender.Publish(m, p.backlog.age())
	}
	if rejection != nil && m.Order != 0 {
		return p.skip(room, m.Order, rejection)
	}
	return rejection
}

// skipUnreadable skips a publish of which only the room and the order could be read, so that
// the later ones are not blocked.
func (p *publisher) skipUnreadable(m *wire.Publish, err *protocol.Error) *protocol.Error {
	if _, bad := protocol.CanonicalRoom(m.GetRoom()); bad != nil || m.GetOrder() == 0 {
		return err
	}
	return p.skip(m.GetRoom(), m.GetOrder(), err)
}

// skip updates the expected order number after this edge has refused a publish with err. After a temporary refusal,
// the client must use the same number again. After a permanent one, it may also use the next. skip returns the error
// for the client.
func (p *publisher) skip(room string, number uint64, err *protocol.Error) *protocol.Error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if orderErr := p.checkOrderLocked(room, number); orderErr != nil { // core may have refused an earlier one meanwhile
		return orderErr
	}

	o := p.order(room)
	o.next, o.skip = number, 0
	if !err.Code.Temporary() {
		o.skip = 1
	}
	return err
}

// checkOrder refuses a publish whose order number is not the next one of its room.
func (p *publisher) checkOrder(room string, number uint64) *protocol.Error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.checkOrderLocked(room, number)
}

// checkOrderLocked is the variant of checkOrder for callers that hold mu.
func (p *publisher) checkOrderLocked(room string, number uint64) *protocol.Error {
	if number == 0 { // the publish has no order number
		return nil
	}

	o := p.order(room)
	if o == nil {
		if len(p.orders) >= p.srv.cfg.Rooms {
			return protocol.Errorf(protocol.TooManyRooms, "one connection may use order numbers in at most %d rooms", p.srv.cfg.Rooms)
		}
		p.orders = append(p.orders, order{room: room, next: 1})
		o = &p.orders[len(p.orders)-1]
	}

	if number < o.next || number > o.next+o.skip {
		return protocol.Errorf(protocol.OutOfOrder, "expected order %d, got %d", o.next, number)
	}
	return nil
}

// order returns the state of a room's order numbers, or nil if it has none. Caller holds
// mu.
func (p *publisher) order(room string) *order {
	for i := range p.orders {
		if p.orders[i].room == room {
			return &p.orders[i]
		}
	}
	return nil
}

// Expect implements rooms.Publisher.
func (p *publisher) Expect(room string, number uint64) *protocol.Error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkOrderLocked(room, number); err != nil {
		return err
	}
	if p.unanswered >= int32(p.srv.cfg.Outstanding) {
		return &protocol.Error{Code: protocol.Overloaded, Message: "too many messages are unanswered; wait for their answers", RetryAfter: 100}
	}
	return nil
}

// Sent implements rooms.Publisher.
func (p *publisher) Sent(room string, number uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unanswered++
	if o := p.order(room); o != nil && number != 0 {
		o.next, o.skip = number+1, 0
	}
}

// Settled implements rooms.Publisher. The reply waits for Flush, which sends several together.
func (p *publisher) Settled(id uint64, room string, number uint64, result rooms.Outcome) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.unanswered--
	if p.phase != connected {
		return
	}

	if err := result.Err; err != nil {
		// After a temporary refusal the refused number is expected again. After a permanent
		// refusal of the newest publish the client may use its number again, or the next one.
		switch o := p.order(room); {
		case o == nil || number == 0 || number >= o.next: // unordered, or an earlier refusal has already reset next
		case err.Code.Temporary():
			o.next, o.skip = number, 0
		case number+1 == o.next && o.skip == 0:
			o.next, o.skip = number, 1
		}
		p.out = protocol.AppendError(p.out, p.format.Encoding(), id, err)
		return
	}

	verdict := ""
	if result.Masked != "" {
		verdict = protocol.VerdictMask
	}

	// AppendPublished has no field for the rule, so this case needs the general encoder.
	if result.Rule != "" {
		p.out = protocol.AppendServer(p.out, p.format.Encoding(), &wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Published{Published: &wire.Published{
			Room: room, Seq: result.Seq, TimeMs: result.TimeMS, Survive: result.Survive, Epoch: protocol.FormatEpoch(result.Epoch), Duplicate: result.Duplicate,
			Verdict: verdict, Text: result.Masked, Rule: result.Rule,
		}}})
		return
	}
	p.out = protocol.AppendPublished(p.out, p.format.Encoding(), id, room, result.Seq, result.TimeMS, result.Survive, result.Epoch, result.Duplicate, verdict, result.Masked)
}

// Flush implements rooms.Publisher.
func (p *publisher) Flush() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.phase == connected {
		p.flush()
	}
}

// Abort implements rooms.Publisher.
func (p *publisher) Abort() { p.abort() }
