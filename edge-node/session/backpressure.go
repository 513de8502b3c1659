package session

import (
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// When the edge is short of CPU, each frame waits for a slot from the overload scheduler, and its connection is not
// read meanwhile. The frames that pile up in the socket are the connection's backlog. Publishes that have been there
// for too long are rejected, which is cheaper than handling them.
//
// The socket does not tell when a frame arrived. But the frame can only have waited while this connection was not
// read, so the sum of the connection's recent waits is used as its age.
//
// For example, a client sends a burst of small publishes with a timeout of 1 s. They may wait for half of that, 500 ms.
// The scheduler takes 200 ms to grant each slot, and a slot covers one or more publishes:
//
//	event                         wait    age     result
//	first slot                    200 ms  200 ms  its publishes are handled
//	second slot                   200 ms  400 ms  its publishes are handled
//	third slot is not granted     100 ms  500 ms  the wait ends at the limit, and the publish is rejected
//	slot for 64 rejections        200 ms  700 ms  that publish and the next 63 get errBacklog
//	slot for 1,024 rejections     200 ms  900 ms  so does the rest of the burst, without further waits
//	the burst has been read       -       900 ms  frames that arrived meanwhile may be as old, and are rejected
//	those have been read too      -       0       new publishes are handled again

// Estimates of CPU time. They divide the CPU among the classes, and do not limit its use.
const (
	rejectionCost = 3 * time.Microsecond
	publishCost   = 8 * time.Microsecond
	commandCost   = 20 * time.Microsecond
	arrivalCost   = 150 * time.Microsecond // verifying a token, or answering a join
	byteCost      = 8 * time.Nanosecond    // of a frame that is handled; a rejected one costs a quarter
)

const (
	// maxBacklog is how long a publish may have waited unread. Older ones are rejected, so that a
	// backlog ends with the overload. A short timeout lowers it, down to minBacklog.
	maxBacklog = 2 * time.Second
	minBacklog = 100 * time.Millisecond
	// Rejections are scheduled in batches: one slot for the first shortBacklog of them, and one for the next longBacklog.
	shortBacklog, longBacklog = 64, protocol.MaxOutstanding
	// fullLaneBackoff is how long a connection is not read after core's lane had no space for its publish.
	fullLaneBackoff = 5 * time.Millisecond
)

var errBacklog = &protocol.Error{Code: protocol.Overloaded, Message: "this edge is overloaded; send more slowly", RetryAfter: 500}

// workOf returns the class and the cost of a command. The class of a moderator's command is lowered
// later if the user is not a moderator.
func workOf(f *wire.ClientFrame) (class overload.Class, cost time.Duration, room string) {
	switch c := f.GetCommand().(type) {
	case *wire.ClientFrame_Connect, *wire.ClientFrame_Join:
		return overload.Arrival, arrivalCost, ""
	case *wire.ClientFrame_Refresh:
		return overload.Chat, arrivalCost, ""
	case *wire.ClientFrame_Moderate:
		return overload.Moderation, commandCost, c.Moderate.GetRoom()
	case *wire.ClientFrame_Configure:
		return overload.Moderation, commandCost, c.Configure.GetRoom()
	}
	return overload.Chat, commandCost, ""
}

// awaitCommand waits for the scheduler slot of a frame that was decoded by reflection. f is nil if that has failed.
func (s *Session) awaitCommand(f *wire.ClientFrame, size int, now int64) {
	class, cost, room := workOf(f)
	if class == overload.Moderation && (s.Claims() == nil || !s.srv.Rooms.Moderates(s, room)) {
		class = overload.Chat
	}
	s.awaitSlot(overload.Source{Class: class}, cost+byteCost*time.Duration(size), 0, now)
}

// awaitSlot blocks until the CPU is free for a frame. Nothing is read meanwhile, so TCP or QUIC slows the client down.
// It returns the time after the wait (steady.Nano).
func (s *Session) awaitSlot(from overload.Source, cost, timeout time.Duration, now int64) int64 {
	waited := s.srv.Overload.AdmitFlow(&s.flow, from, cost, timeout, now)
	if p := s.publisher; p != nil {
		p.backlog.add(waited, now)
	}
	return now + int64(waited)
}

// awaitPublish waits for the scheduler slot of a publish. It returns an error if the publish has waited too long.
func (p *publisher) awaitPublish(m *protocol.Publish, room string, now int64) *protocol.Error {
	maxAge := min(max(p.sender.Timeout(m)/2, minBacklog), maxBacklog)
	class := p.sender.Class()
	sizeCost := byteCost * time.Duration(len(m.Text)+len(m.Data))

	if remainingWait := maxAge - p.backlog.age(); remainingWait > 0 {
		p.backlog.rejected = 0
		now = p.awaitSlot(overload.Source{Class: class, Room: room}, publishCost+sizeCost, remainingWait, now)
		if p.backlog.age() < maxAge {
			return nil
		}
	}

	// The publish is rejected. That waits for a slot too, as bulk work, so that rejections cannot use up the CPU.
	if cost := p.backlog.rejectionSlot(sizeCost); cost > 0 {
		p.setThrottled(true)
		p.awaitSlot(overload.Source{Class: overload.Bulk, Room: room}, cost, 0, now)
		p.setThrottled(false)
	}

	p.flow.Use(rejectionCost)
	p.srv.Overload.Shed(class, overload.CPU, 1)
	p.backlog.reject(p.srv.cfg.Outstanding)
	return errBacklog
}

func (s *Session) setThrottled(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.throttled = on
}

// drains returns a counter that advances once the bytes that were waiting in the socket at its last advance have been read.
func (s *Session) drains() uint32 {
	conn := s.conn
	if wrapped, ok := conn.(outageConn); ok {
		conn = wrapped.Conn
	}
	return transport.Drains(conn)
}

// A backlog estimates how long backpressure has kept a connection's current frame waiting. It adds up the
// waits in the current and the previous period. A period ends when the socket has been read empty (transport.Drains). The
// estimate is an upper bound, and up to twice the true time.
type backlog struct {
	drains                      uint32        // the value of Session.drains in the current period
	previousWaits, currentWaits time.Duration // the total waits in the previous and the current period
	resumed                     int64         // steady.Nano: when the last frame got its slot
	rejected                    int           // the number of consecutive rejected publishes
}

// next is called for each frame, before it waits.
func (b *backlog) next(drains uint32, now int64) {
	switch idle := time.Duration(now-b.resumed) > maxBacklog/8; {
	case drains == b.drains: // still the same period
	case drains == b.drains+1 && !idle: // the next period has begun
		b.previousWaits = b.currentWaits
		b.currentWaits = 0
	default: // the connection has caught up
		*b = backlog{}
	}

	b.drains = drains
	b.resumed = now
}

func (b *backlog) add(waited time.Duration, now int64) {
	b.currentWaits += waited
	b.resumed = now + int64(waited)
}

func (b *backlog) age() time.Duration { return b.previousWaits + b.currentWaits }

// rejectionSlot returns the cost of the slot that the next rejection waits for, or 0 if it need not wait. The first
// rejection pays for shortBacklog of them, and the one after those pays for all the rest. With more slots, the
// client's retries would become stale too. Only a large publish always waits for a slot of its own.
func (b *backlog) rejectionSlot(sizeCost time.Duration) time.Duration {
	switch {
	case b.rejected == shortBacklog:
		return longBacklog * rejectionCost
	case b.rejected == 0 || sizeCost > publishCost:
		return shortBacklog*rejectionCost + sizeCost/4
	}
	return 0
}

// reject counts a rejected publish. A client has at most maxUnanswered publishes in flight. After that many rejections
// the backlog has therefore ended, even if the client never lets the socket run empty.
func (b *backlog) reject(maxUnanswered int) {
	b.rejected++
	if b.rejected >= maxUnanswered {
		b.previousWaits, b.currentWaits = 0, 0
		b.rejected = 0
	}
}
