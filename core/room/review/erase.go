package review

import (
	"encoding/binary"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// sweepItems bounds the items whose text one entry removes because it is too old.
const sweepItems = 64

// Expire applies the rooms' retention. A decided item only loses its text. An undecided item is deleted.
func (q *Queues) Expire() {
	if q.totals.due == 0 || q.tx.Time < q.totals.due {
		return
	}

	// Read one key more than may be swept, to learn when the next text is due.
	q.totals.due = 0
	for i, key := range q.tx.KeysAfter([]byte{keyspace.TextUntil}, sweepItems+1) {
		// The key has the time of expiry and the item's id, in 8 bytes each, and then the room.
		until := int64(binary.BigEndian.Uint64(key))
		id := binary.BigEndian.Uint64(key[8:])
		name := string(key[16:])
		if until > q.tx.Time || i == sweepItems {
			q.totals.due = until
			break
		}

		if stored := q.itemOf(name, id); isWaiting(stored) {
			q.removeItem(name, stored, expired)
		} else if stored != nil {
			q.putItem(name, stored, withoutText(stored, protocol.GoneExpired))
		}
	}
	q.storeTotals()
}

// Due returns when Expire has work.
func (q *Queues) Due() int64 {
	if q.totals.due == 0 {
		return txn.Never
	}
	return txn.NextSecond(q.totals.due)
}

// Purge removes the texts of m.User from the queue of m.Room.
func (q *Queues) Purge(m *rpc.Moderate) {
	q.EachTextOf(m.User, m.Room, func(_ string, stored *rpc.StoredReview) { q.eraseText(m, stored) })
}

// PurgeAll is Purge for an erasure. It covers all names that match a pattern, also those without a room.
func (q *Queues) PurgeAll(user, pattern string) {
	q.EachTextOf(user, "", func(name string, stored *rpc.StoredReview) {
		if protocol.MatchPattern(pattern, name) && q.tx.Erases(stored.Item.TimeMs) {
			q.eraseText(&rpc.Moderate{Room: name, Actor: erasureActor, User: user}, stored)
		}
	})
}

// erasureActor denies the waiting items of an erased user. It is not a valid user id.
const erasureActor = "an erasure"

// eraseText removes what m.User has written from an item: the reason of a report, or the message itself. A waiting
// item that loses its message is denied.
func (q *Queues) eraseText(m *rpc.Moderate, old *rpc.StoredReview) {
	switch {
	case old.Item.Message.Sender != m.User: // the user has only reported the message
		next := proto.CloneOf(old)
		next.Item.Reason = ""
		q.putItem(m.Room, old, next)
	case isWaiting(old):
		q.Decide(m, old, withoutText(old, protocol.GoneRetracted), protocol.StateDenied)
	default:
		q.putItem(m.Room, old, withoutText(old, protocol.GoneRetracted))
	}
}

// Clear deletes the items of a deleted room, and reports whether there were any. MaxWaiting and MaxDecided bound the work.
func (q *Queues) Clear(m *rpc.Moderate) (cleared bool) {
	for _, id := range q.tx.KeysAfter(keyspace.NameKey(keyspace.Item, m.Room), math.MaxInt) {
		stored := q.itemOf(m.Room, binary.BigEndian.Uint64(id))
		// A restore sets m.Repeats when it repeats an earlier deletion. Items that were added after that deletion stay.
		if stored.GetItem() != nil && (m.Repeats == nil || stored.Item.TimeMs < m.Repeats.TimeMs) {
			q.removeItem(m.Room, stored, q.removalBy(m, "the room was deleted"))
			cleared = true
		}
	}
	return cleared
}

// EachTextOf visits the items that have a text of a user: those of one room, or of all if onlyRoom is empty.
func (q *Queues) EachTextOf(user, onlyRoom string, visit func(name string, stored *rpc.StoredReview)) {
	if q.totals.bytes == 0 {
		return
	}

	prefix := keyspace.NameKey(keyspace.TextOf, user)
	if onlyRoom != "" {
		prefix = keyspace.AppendText(prefix, onlyRoom)
	}
	for _, key := range q.tx.KeysAfter(prefix, math.MaxInt) {
		f := keyspace.Fields{Rest: key}
		name := onlyRoom
		if name == "" {
			name = f.Text()
		}
		if stored := q.itemOf(name, binary.BigEndian.Uint64(f.Rest)); stored != nil {
			visit(name, stored)
		}
	}
}

// withoutText returns a copy of an item with nothing that a user has written. gone says why.
func withoutText(stored *rpc.StoredReview, gone string) *rpc.StoredReview {
	item := proto.CloneOf(stored.Item)
	item.Message = &wire.Message{Seq: item.Message.Seq, Epoch: item.Message.Epoch, Sender: item.Message.Sender, Gone: gone}
	item.Match, item.Reason = "", ""
	return &rpc.StoredReview{Item: item, Decision: stored.Decision, Operator: stored.Operator}
}
