package client

import (
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// enterLocked sends the join on the newest connection, unless it was sent there already.
func (r *Room) enterLocked() {
	l := r.c.next
	if l == nil {
		l = r.c.current
	}
	if l == nil || r.owner == l || r.joining == l {
		return
	}
	r.joining, r.retryAt = l, time.Time{}
	join := &wire.Join{Room: r.name, Recent: uint32(r.recent), Samples: r.samples, DeliverRate: r.rate}
	if r.known && !r.restart {
		since := r.pos.Seq
		join.Epoch, join.Since = r.pos.Epoch, &since // the server uses recent only if the epoch has changed
	}
	r.c.sendLocked(l, &wire.ClientFrame{Command: &wire.ClientFrame_Join{Join: join}}, response{room: r, since: join.Since != nil})
}

// detachLocked updates the room after l has ended.
func (r *Room) detachLocked(l *connection) {
	if r.joining == l {
		r.joining = nil
	}
	if r.owner == l {
		r.owner = nil
		if r.c.next == nil {
			r.stateLocked(RoomState{})
		}
	}
}

// joinedLocked processes the reply to a join or leave.
func (c *Client) joinedLocked(l *connection, a response, f *wire.ServerFrame, size int) error {
	r := a.room
	if r.joining == l && !a.leaving {
		r.joining = nil
	}
	if a.leaving {
		r.leaveRefused = f.GetError() != nil
		return nil
	}
	if r.gone {
		if r.leaveRefused && f.GetJoined() != nil {
			c.sendLocked(l, leaveFrame(r.name), response{})
		}
		return nil
	}
	if e := f.GetError(); e != nil {
		r.refusedLocked(l, protocol.FromWire(e), a.since)
		c.promoteLocked(time.Now()) // the move may have waited only for this room
		return nil
	}
	m := f.GetJoined()
	if m == nil {
		return fmt.Errorf("join of %s answered with %T", r.name, f.GetBody())
	}
	if r.owner == nil || m.GetEpoch() != r.pos.Epoch { // a move misses nothing
		r.liveAfter = m.GetHead()
	}
	r.owner, r.tries, r.shutOut = l, 0, 0
	state := r.joinedStateLocked(l, m)
	gap, lost := r.beginLocked(m, a.since)
	if lost {
		state.Missed = gap.Count()
	}
	r.stateLocked(state)
	r.settingsLocked(m.GetState().GetSettings())
	if lost {
		r.gapEventLocked(gap)
	}
	r.watchReactionsLocked(l)
	if r.first != nil {
		r.first <- nil
		r.first = nil
	}
	if err := r.deliverLocked(m.GetMessages(), 0, size); err != nil {
		return err
	}
	if c.next != nil {
		c.promoteLocked(time.Now())
	}
	return nil
}

// beginLocked sets the position at which a join begins. It returns the gap between the
// previous position and this one, if there is any.
func (r *Room) beginLocked(m *wire.Joined, since bool) (gap Gap, lost bool) {
	start := m.GetHead()
	if ms := m.GetMessages(); len(ms) > 0 {
		start = ms[0].GetSeq() - 1
	}
	begin := func() {
		r.pos = Position{Epoch: m.GetEpoch(), Seq: start}
		r.startUnknown = len(m.GetMessages()) == 0
		r.known, r.restart = true, false
	}
	old := r.pos
	switch {
	case !r.known:
		begin()
		return Gap{}, false
	case m.GetEpoch() != old.Epoch:
		begin()
		gap = Gap{First: 1, Last: start, Reason: "epoch", Epoch: m.GetEpoch(), Was: old.Epoch}
		if g := m.GetGap(); g.GetLast() > 0 && g.GetEpoch() == m.GetEpoch() && len(m.GetMessages()) == 0 {
			gap.First, gap.Last, r.pos.Seq, r.startUnknown = g.GetFirst(), g.GetLast(), g.GetLast(), false
		}
		return gap, true
	case !since:
		begin()
		r.startUnknown = false
		// Earlier messages were delivered already. If head is lower than the old
		// position, the server has lost messages and will use their numbers again.
		r.pos.Seq = max(r.pos.Seq, min(old.Seq, m.GetHead()))
		gap = Gap{First: old.Seq + 1, Last: r.pos.Seq, Reason: "trimmed", Epoch: old.Epoch}
		return gap, gap.Count() > 0
	case m.GetGap() != nil:
		return r.skipGapLocked(m.GetGap())
	}
	return Gap{}, false
}

// refusedLocked handles a refused join: it retries, restarts at the head, or gives up on
// the room.
func (r *Room) refusedLocked(l *connection, e *protocol.Error, since bool) {
	switch {
	case e.Code == protocol.Future && r.tries < futureTries, e.Code.Temporary(),
		e.Code == protocol.AlreadyJoined && r.tries < leftTries: // the leave before this join is not finished yet
		r.tries++
		r.retryAt = time.Now().Add(r.c.retryWait(e, r.tries))
		r.c.wake()
	case since && (e.Code == protocol.Trimmed || e.Code == protocol.EpochChanged || e.Code == protocol.Future):
		r.restart = true
		r.enterLocked()
	default:
		r.shutOutLocked(l, e)
	}
}
