package client

import (
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// sendJoinLocked sends the join on the newest connection, unless it was sent there already.
func (r *Room) sendJoinLocked() {
	conn := r.c.next
	if conn == nil {
		conn = r.c.current
	}
	if conn != nil && r.owner != conn && r.joining != conn {
		r.sendJoinOnLocked(conn)
	}
}

// sendJoinOnLocked sends the join on a connection, which the server need not have accepted yet.
func (r *Room) sendJoinOnLocked(conn *connection) {
	r.joining = conn
	r.retryAt = time.Time{}

	join := &wire.Join{Room: r.name, Recent: uint32(r.recent), Samples: r.samples, DeliverRate: r.rate}
	if r.hasPosition && !r.restart {
		since := r.pos.Seq
		join.Epoch = r.pos.Epoch
		join.Since = &since // the server uses recent only if the epoch has changed
	}
	r.c.sendLocked(conn, &wire.ClientFrame{Command: &wire.ClientFrame_Join{Join: join}}, response{room: r, namedPosition: join.Since != nil})
}

// detachLocked updates the room after conn has ended.
func (r *Room) detachLocked(conn *connection) {
	if r.joining == conn {
		r.joining = nil
	}
	if r.owner == conn {
		r.owner = nil
		if r.c.next == nil {
			// Report that the room is disconnected. The application need not know if another connection is taking over.
			r.reportStateLocked(RoomState{})
		}
	}
}

// sendLeaveLocked leaves a room on conn, or cancels its join. cl gets the reply, and may be nil.
func (c *Client) sendLeaveLocked(conn *connection, room string, cl *call) {
	frame := &wire.ClientFrame{Command: &wire.ClientFrame_Leave{Leave: &wire.Leave{Room: room}}}
	c.sendLocked(conn, frame, response{call: cl, leaves: room})
}

// isLeaving reports whether a leave of the room has no reply yet. Caller holds Client.mu.
func (conn *connection) isLeaving(room string) bool {
	for _, awaited := range conn.responses {
		if awaited.leaves == room {
			return true
		}
	}
	return false
}

// joinedLocked processes the reply to a join.
func (c *Client) joinedLocked(conn *connection, awaited response, f *wire.ServerFrame, size int) error {
	r := awaited.room
	if r.joining == conn {
		r.joining = nil
	}

	// The application left while the join was under way. An older edge refuses that leave, so repeat it.
	if r.gone {
		if f.GetJoined() != nil && !conn.isLeaving(r.name) {
			c.sendLeaveLocked(conn, r.name, nil)
		}
		return nil
	}

	if e := f.GetError(); e != nil {
		r.refusedLocked(conn, protocol.FromWire(e), awaited.namedPosition)
		c.promoteLocked(time.Now()) // the move may have waited only for this room
		return nil
	}
	joined := f.GetJoined()
	if joined == nil {
		return fmt.Errorf("join of %s answered with %T", r.name, f.GetBody())
	}

	// The messages up to the head are not live, because they were published while the client was away. A client that
	// moves from a working connection was never away, so it keeps its boundary.
	if r.owner == nil || joined.GetEpoch() != r.pos.Epoch {
		r.liveAfter = joined.GetHead()
	}
	r.owner = conn
	r.tries = 0
	r.rejoinRefusals = 0

	// If the room has lost its newest messages, it gives their seqs to others, and no retraction reaches the lost ones.
	lostNewest := r.hasPosition && !awaited.namedPosition && joined.GetEpoch() == r.pos.Epoch && joined.GetHead() < r.pos.Seq

	state := r.joinedStateLocked(conn, joined)
	state.Reset = r.viewer.enter(state) || lostNewest
	gap, hasGap := r.beginLocked(joined, awaited.namedPosition)
	if hasGap {
		state.Missed = gap.Count()
	}
	r.reportStateLocked(state)
	r.settingsLocked(joined.GetState().GetSettings())
	if hasGap {
		r.gapEventLocked(gap)
	}
	r.watchReactionsLocked(conn)

	// Let Join return.
	if r.joinResult != nil {
		r.joinResult <- nil
		r.joinResult = nil
	}

	if err := r.deliverLocked(joined.GetMessages(), 0, size); err != nil {
		return err
	}
	if c.next != nil {
		c.promoteLocked(time.Now())
	}
	return nil
}

// beginLocked sets the position at which a join begins. It returns the gap between the
// previous position and this one, if there is any. namedPosition says whether the join asked to resume.
func (r *Room) beginLocked(joined *wire.Joined, namedPosition bool) (gap Gap, hasGap bool) {
	// start is the seq before the first message that this join delivers.
	start := joined.GetHead()
	if messages := joined.GetMessages(); len(messages) > 0 {
		start = messages[0].GetSeq() - 1
	}
	begin := func() {
		r.pos = Position{Epoch: joined.GetEpoch(), Seq: start}
		r.startUnknown = len(joined.GetMessages()) == 0
		r.hasPosition = true
		r.restart = false
	}

	previous := r.pos
	switch {
	case !r.hasPosition: // the first join
		begin()
		r.setDelivered(r.pos)
		return Gap{}, false
	case joined.GetEpoch() != previous.Epoch: // the room was dropped and created again
		begin()
		gap = Gap{First: 1, Last: start, Reason: "epoch", Epoch: joined.GetEpoch(), Was: previous.Epoch}
		g := joined.GetGap()
		serverNamedGap := g.GetLast() > 0 && g.GetEpoch() == joined.GetEpoch()
		if serverNamedGap && len(joined.GetMessages()) == 0 {
			gap.First = g.GetFirst()
			gap.Last = g.GetLast()
			r.pos.Seq = g.GetLast()
			r.startUnknown = false
		}
		return gap, true
	case !namedPosition: // the server had refused to resume, so the client has joined without a position
		begin()
		r.startUnknown = false
		// Earlier messages were delivered already. If head is lower than the old
		// position, the server has lost messages and will use their numbers again.
		r.pos.Seq = max(r.pos.Seq, min(previous.Seq, joined.GetHead()))
		gap = Gap{First: previous.Seq + 1, Last: r.pos.Seq, Reason: "trimmed", Epoch: previous.Epoch}
		return gap, gap.Count() > 0
	case joined.GetGap() != nil: // the join has resumed, but some messages are no longer available
		return r.skipGapLocked(joined.GetGap())
	}
	return Gap{}, false
}

// refusedLocked handles a refused join: it retries, restarts at the head, or gives up on
// the room.
func (r *Room) refusedLocked(conn *connection, e *protocol.Error, namedPosition bool) {
	replicaBehind := e.Code == protocol.Future && r.tries < replicaBehindTries
	leaveUnfinished := e.Code == protocol.AlreadyJoined // an older edge has not finished a join that was given up
	positionLost := e.Code == protocol.Trimmed || e.Code == protocol.EpochChanged || e.Code == protocol.Future

	switch {
	case replicaBehind, leaveUnfinished, e.Code.Temporary():
		r.tries++
		r.retryAt = time.Now().Add(r.c.retryWait(e, r.tries))
		r.c.wake()
	case namedPosition && positionLost:
		r.restart = true
		r.sendJoinLocked()
	default:
		r.shutOutLocked(conn, e)
	}
}
