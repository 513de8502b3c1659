package client

import (
	"fmt"

	"github.com/barrage-im/barrage/protocol/wire"
)

// skipGapLocked moves the position to the end of a gap. It returns the part of the gap that
// the application has not been notified of, and whether there is one.
func (r *Room) skipGapLocked(g *wire.Gap) (Gap, bool) {
	gap := Gap{First: max(g.GetFirst(), r.pos.Seq+1), Last: g.GetLast(), Reason: g.GetReason(), Epoch: r.pos.Epoch}
	if gap.Count() == 0 {
		return Gap{}, false
	}
	gap.First = r.pos.Seq + 1 // messages before the gap will not arrive either
	r.pos.Seq = gap.Last
	return gap, true
}

// pushedRoomLocked returns the room that a push on l is for. It returns nil if the room
// receives its messages from another connection.
func (c *Client) pushedRoomLocked(l *connection, name string) *Room {
	if r := c.rooms[name]; r != nil && r.owner == l {
		return r
	}
	return nil
}

func (c *Client) batchLocked(l *connection, b *wire.Batch, size int) error {
	r := c.pushedRoomLocked(l, b.GetRoom())
	if r == nil || len(b.GetMessages()) == 0 {
		return nil
	}
	if e := b.GetEpoch(); e != "" && e != r.pos.Epoch {
		r.changeEpochLocked(e, b.GetMessages()[0].GetSeq()-1)
	}
	return r.deliverLocked(b.GetMessages(), b.GetMerged()+b.GetDropped(), size)
}

func (r *Room) changeEpochLocked(epoch string, start uint64) {
	gap := Gap{First: 1, Last: start, Reason: "epoch", Epoch: epoch, Was: r.pos.Epoch}
	r.pos, r.startUnknown, r.liveAfter = Position{Epoch: epoch, Seq: start}, false, 0
	r.gapEventLocked(gap)
}

// deliverLocked takes consecutive messages and passes on those that are new. explained is
// how many messages the server left out on purpose.
func (r *Room) deliverLocked(ms []*wire.Message, explained uint64, size int) error {
	for len(ms) > 0 && ms[0].GetSeq() <= r.pos.Seq && !r.startUnknown {
		ms = ms[1:]
	}
	if len(ms) == 0 {
		return nil
	}
	if r.startUnknown {
		r.startUnknown = false
		if first := ms[0].GetSeq(); first <= r.pos.Seq {
			r.pos.Seq = first - 1
		}
	}
	from := 0
	for i, m := range ms {
		if hole := m.GetSeq() - r.pos.Seq - 1; hole != 0 {
			if m.GetSeq() <= r.pos.Seq || hole > explained {
				r.messagesEventLocked(ms[from:i], size)
				return fmt.Errorf("room %s: message %d follows message %d without an announced gap", r.name, m.GetSeq(), r.pos.Seq)
			}
			explained -= hole
			r.messagesEventLocked(ms[from:i], 0)
			from = i
			r.gapEventLocked(Gap{First: r.pos.Seq + 1, Last: m.GetSeq() - 1, Reason: "merged", Epoch: r.pos.Epoch})
		}
		r.pos.Seq = m.GetSeq()
	}
	r.messagesEventLocked(ms[from:], size)
	return nil
}

func (c *Client) gapLocked(l *connection, g *wire.Gap) {
	r := c.pushedRoomLocked(l, g.GetRoom())
	if r == nil {
		return
	}
	if e := g.GetEpoch(); e != "" && e != r.pos.Epoch {
		r.changeEpochLocked(e, g.GetLast())
		return
	}
	if gap, news := r.skipGapLocked(g); news {
		r.gapEventLocked(gap)
	}
}

func (c *Client) presenceLocked(l *connection, m *wire.Presence) {
	r := c.pushedRoomLocked(l, m.GetRoom())
	if r == nil {
		return
	}
	r.state.Members = m.GetMembers()
	if r.events.OnPresence == nil {
		return
	}
	p := Presence{Members: m.GetMembers(), Joined: toMembers(m.GetJoined()), Left: toMembers(m.GetLeft())}
	r.eventLocked(func() { r.events.OnPresence(p) }, 0)
}

func (r *Room) gapEventLocked(g Gap) {
	r.eventLocked(func() {
		if r.events.OnGap != nil {
			r.events.OnGap(g)
		}
		r.setDelivered(Position{Epoch: g.Epoch, Seq: g.Last})
	}, 0)
}

func (r *Room) messagesEventLocked(ms []*wire.Message, size int) {
	if len(ms) == 0 {
		return
	}
	at := Position{Epoch: r.pos.Epoch, Seq: ms[len(ms)-1].GetSeq()}
	liveAfter := r.liveAfter
	r.eventLocked(func() {
		if r.events.OnMessages != nil {
			list := toMessages(at.Epoch, ms)
			for i := range list {
				list[i].Live = list[i].Seq > liveAfter
			}
			r.events.OnMessages(list)
		}
		r.setDelivered(at)
	}, size)
}

func (r *Room) setDelivered(p Position) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delivered = p
}

// eventLocked queues a callback of this room. It is skipped if the room has been left
// when its turn comes.
func (r *Room) eventLocked(call func(), cost int) {
	r.c.queue.push(event{cost: cost, call: func() {
		r.c.mu.Lock()
		gone := r.gone
		r.c.mu.Unlock()
		if !gone {
			call()
		}
	}})
}
