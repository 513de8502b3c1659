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

// pushedRoomLocked returns the room that a push on conn is for. It returns nil if the room
// receives its messages from another connection.
func (c *Client) pushedRoomLocked(conn *connection, name string) *Room {
	if r := c.rooms[name]; r != nil && r.owner == conn {
		return r
	}
	return nil
}

func (c *Client) batchLocked(conn *connection, b *wire.Batch, size int) error {
	r := c.pushedRoomLocked(conn, b.GetRoom())
	if r == nil || len(b.GetMessages()) == 0 {
		return nil
	}

	if pushedEpoch := b.GetEpoch(); pushedEpoch != "" && pushedEpoch != r.pos.Epoch {
		r.changeEpochLocked(pushedEpoch, b.GetMessages()[0].GetSeq()-1)
	}
	return r.deliverLocked(b.GetMessages(), b.GetMerged()+b.GetDropped(), size)
}

// changeEpochLocked switches to a new epoch, and reports its seqs from 1 to lastSkipped as a gap.
func (r *Room) changeEpochLocked(epoch string, lastSkipped uint64) {
	gap := Gap{First: 1, Last: lastSkipped, Reason: "epoch", Epoch: epoch, Was: r.pos.Epoch}
	r.pos = Position{Epoch: epoch, Seq: lastSkipped}
	r.startUnknown = false
	r.liveAfter = 0
	r.gapEventLocked(gap)
}

// deliverLocked passes the messages that are new to the application. omitted is how many messages the server left
// out of a sample; if more are missing, that is an error. size is the length of the frame, in bytes, which counts
// towards the limit of the event queue.
func (r *Room) deliverLocked(messages []*wire.Message, omitted uint64, size int) error {
	// Skip the messages that were delivered already.
	for len(messages) > 0 && messages[0].GetSeq() <= r.pos.Seq && !r.startUnknown {
		messages = messages[1:]
	}
	if len(messages) == 0 {
		return nil
	}

	// The join reply had no messages, so the position was set to the head. If older messages follow, begin with them.
	if r.startUnknown {
		r.startUnknown = false
		if first := messages[0].GetSeq(); first <= r.pos.Seq {
			r.pos.Seq = first - 1
		}
	}

	// Deliver each run of consecutive seqs as one event. For example, the sample 4 5 8 becomes
	// the messages 4 and 5, a gap from 6 to 7, and the message 8.
	runStart := 0
	for i, m := range messages {
		if skipped := m.GetSeq() - r.pos.Seq - 1; skipped != 0 {
			if m.GetSeq() <= r.pos.Seq || skipped > omitted {
				r.messagesEventLocked(messages[runStart:i], size)
				return fmt.Errorf("room %s: message %d follows message %d without an announced gap", r.name, m.GetSeq(), r.pos.Seq)
			}

			omitted -= skipped
			r.messagesEventLocked(messages[runStart:i], 0)
			runStart = i
			r.gapEventLocked(Gap{First: r.pos.Seq + 1, Last: m.GetSeq() - 1, Reason: "merged", Epoch: r.pos.Epoch})
		}
		r.pos.Seq = m.GetSeq()
	}
	r.messagesEventLocked(messages[runStart:], size)
	return nil
}

func (c *Client) gapLocked(conn *connection, g *wire.Gap) {
	r := c.pushedRoomLocked(conn, g.GetRoom())
	if r == nil {
		return
	}

	if pushedEpoch := g.GetEpoch(); pushedEpoch != "" && pushedEpoch != r.pos.Epoch {
		r.changeEpochLocked(pushedEpoch, g.GetLast())
		return
	}
	if gap, unreported := r.skipGapLocked(g); unreported {
		r.gapEventLocked(gap)
	}
}

func (c *Client) presenceLocked(conn *connection, m *wire.Presence) {
	r := c.pushedRoomLocked(conn, m.GetRoom())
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

func (r *Room) messagesEventLocked(messages []*wire.Message, size int) {
	if len(messages) == 0 {
		return
	}

	r.viewer.sawMessages(messages)
	end := Position{Epoch: r.pos.Epoch, Seq: messages[len(messages)-1].GetSeq()}
	liveAfter := r.liveAfter
	r.eventLocked(func() {
		if r.events.OnMessages != nil {
			list := toMessages(end.Epoch, messages)
			for i := range list {
				list[i].Live = list[i].Seq > liveAfter
			}
			r.events.OnMessages(list)
		}
		r.setDelivered(end)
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
