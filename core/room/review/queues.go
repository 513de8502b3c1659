// Package review keeps the queues of held and reported messages that wait for a moderator. They are only in the store,
// so their number costs no memory.
//
// A queue belongs to a room's name, and is in the room's own shard. So one log entry both decides an item and publishes
// or retracts its message: see docs/adr/0061-the-review-queue-is-in-the-rooms-shard.md. The caller does the latter.
package review

import (
	"crypto/sha256"
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/policy"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Limits of review queues. A full queue refuses new items (queue_full), so a flood pushes nothing out.
const (
	// MaxWaiting bounds the held messages that wait in one queue, and also the reported ones.
	MaxWaiting = 1000
	// MaxWaitingOfUser is the part of each that one member may use.
	MaxWaitingOfUser = 10
	// MaxDecided bounds the decisions that one queue keeps. The oldest are deleted.
	MaxDecided = 10_000
	// MaxBytes bounds the items of a shard that still have their text, on disk.
	MaxBytes = 1 << 30

	maxReporters = 10       // bounds the reporters that one item lists
	maxItemBytes = 40 << 10 // fits the largest message, together with the rule and reason for holding it
)

// An Observer is told about every change of Queues.
type Observer interface {
	// QueueChanged gets the new state of a queue. Its version is 0 if the queue has no items left.
	QueueChanged(room string, state *wire.ReviewState)
	// ItemChanged gets an item that was reported, or has stopped waiting.
	ItemChanged(room string, e Event)
}

// An Event is a report, or the end of an item's wait.
type Event struct {
	Type          string // of the webhook event
	Item          *wire.ReviewItem
	Key           string // of a held message's publish
	Actor, Reason string
}

// Queues contains the review queues of a shard.
type Queues struct {
	WaitingLimit, DecidedLimit uint64 // MaxWaiting and MaxDecided, except in tests

	tx       *txn.Tx
	policies *policy.Table // for the retention of texts
	observer Observer
	totals   totals
}

// New returns empty queues.
func New(tx *txn.Tx, policies *policy.Table, observer Observer) *Queues {
	return &Queues{WaitingLimit: MaxWaiting, DecidedLimit: MaxDecided, tx: tx, policies: policies, observer: observer}
}

// Exists reports whether a name has any items.
func (q *Queues) Exists(room string) bool { return q.countsOf(room).version != 0 }

// HasRoom reports whether a matching name has any items.
func (q *Queues) HasRoom(match func(string) bool) bool { return q.tx.HasKey(keyspace.Queue, match) }

// FindHeld returns the item of the message that a command holds, or nil.
func (q *Queues) FindHeld(m *rpc.Moderate) *wire.ReviewItem {
	stored := q.findItem(m.Room, identityOf(m.Held))
	if stored == nil && m.Held.Origin != 0 { // below level 6, the message may have been stored without an Origin
		stored = q.findItem(m.Room, identityOf(&rpc.Held{Key: m.Held.Key, Item: m.Held.Item}))
	}
	return stored.GetItem()
}

// FindRetry returns the item of the held message that a publish repeats, or nil. sentHash is the hash of the body that
// the client has sent. It finds only items with an Origin, which all get from addition.LevelHeldRetries on.
func (q *Queues) FindRetry(p *rpc.PublishView, sentHash uint64) *wire.ReviewItem {
	held := &rpc.Held{Key: string(p.Key), Origin: sentHash, Item: &wire.ReviewItem{Message: &wire.Message{Sender: string(p.User)}}}
	return q.findItem(string(p.Room), identityOf(held)).GetItem()
}

// AddHeld adds the message that a command holds. For a reply, created is as for Report; otherwise it is 0.
func (q *Queues) AddHeld(m *rpc.Moderate, created int64, res *rpc.Result) protocol.Code {
	stored := heldItem(m.Held)
	stored.ReportedIn = created
	return q.addItem(m, stored, res)
}

// ValidHeld reports whether a held message is well-formed.
func ValidHeld(h *rpc.Held) bool {
	m := h.GetItem().GetMessage()
	return keyspace.ValidName(m.GetSender(), protocol.MaxUser) && keyspace.ValidName(h.Key, protocol.MaxKey) && proto.Size(h) <= maxItemBytes
}

// ItemToDecide returns the item that a decision names. A message that was held below rpc.LevelSettings is only in the
// moderation feed, and enters the queue now.
func (q *Queues) ItemToDecide(m *rpc.Moderate, res *rpc.Result) (*rpc.StoredReview, protocol.Code) {
	if m.Item != 0 || !ValidHeld(m.Held) {
		if stored := q.itemOf(m.Room, m.Item); stored != nil {
			return stored, protocol.OK
		}
		return nil, protocol.NotFound
	}

	if stored := q.findItem(m.Room, identityOf(m.Held)); stored != nil {
		return stored, protocol.OK
	}
	stored := heldItem(m.Held)
	return stored, q.addItem(m, stored, res)
}

// Decide approves or denies a waiting item. old is the stored item, and next is the copy that replaces it. Decide fills
// in the copy's new state, and who has decided, when and why.
func (q *Queues) Decide(m *rpc.Moderate, old, next *rpc.StoredReview, state string) {
	item := next.Item
	item.State = state
	item.DecidedBy = q.tx.Actor(m)
	item.DecidedMs = q.tx.WallTimeMS()
	item.DecisionReason = q.tx.Reason(m)
	// Rooms see only the role of an operator. The name is stored separately, for other operators.
	if item.DecidedBy != m.Actor {
		next.Operator = m.Actor
	}
	next.Decision = q.totals.number + 1
	q.putItem(m.Room, old, next)

	// A queue with too many decisions loses the oldest one.
	if q.countsOf(m.Room).decided > q.DecidedLimit {
		for _, oldest := range q.tx.KeysAfter(keyspace.NameKey(keyspace.Decided, m.Room), 1) {
			id := q.tx.ReadNumber(numberKey(keyspace.Decided, m.Room, binary.BigEndian.Uint64(oldest)))
			q.removeItem(m.Room, q.itemOf(m.Room, id), evicted)
		}
	}
}

// addItem puts an item at the end of a queue, if there is space.
func (q *Queues) addItem(m *rpc.Moderate, stored *rpc.StoredReview, res *rpc.Result) protocol.Code {
	item := stored.Item
	ownShareUsed := m.Rank == uint32(rpc.Rank_MEMBER) && q.tx.ReadNumber(shareKey(m.Room, item)) >= MaxWaitingOfUser
	if ownShareUsed || q.isFull(m.Room, item.Source) {
		return protocol.QueueFull
	}

	item.Id = q.totals.number + 1
	item.State = protocol.StateWaiting
	item.TimeMs = q.tx.WallTimeMS()
	stored.TextUntil = q.tx.Time + int64(q.policies.Match(m.Room).RetainAgeMs)
	q.putItem(m.Room, nil, stored)
	res.Item = item
	return protocol.OK
}

// isFull reports whether a queue refuses all items of a source.
func (q *Queues) isFull(room, source string) bool {
	counts := q.countsOf(room)
	return *counts.waiting(source) >= q.WaitingLimit || q.totals.bytes >= MaxBytes
}

func (q *Queues) findItem(name string, identity []byte) *rpc.StoredReview {
	if q.totals.bytes == 0 {
		return nil
	}
	return q.itemOf(name, q.tx.ReadNumber(identityKey(name, identity)))
}

func heldItem(h *rpc.Held) *rpc.StoredReview {
	in := h.Item
	return &rpc.StoredReview{Key: h.Key, Origin: h.Origin, Identity: identityOf(h), Item: &wire.ReviewItem{
		Source:     protocol.SourceHeld,
		Message:    in.Message,
		Rule:       in.Rule,
		Match:      in.Match,
		Categories: in.Categories,
		Reason:     in.Reason,
	}}
}

// identityOf returns a hash by which a held message is recognised when it is sent again.
func identityOf(h *rpc.Held) []byte {
	m := h.Item.Message
	// Origin is a hash of what the client sent. It replaces the text here, because a retry may be masked differently, and
	// a look-up has no text.
	if h.Origin != 0 {
		m = &wire.Message{Sender: m.Sender, Data: keyspace.Uvarints(h.Origin)}
	}

	content := keyspace.AppendText(nil, h.Key)
	content = protocol.AppendBody(content, m.Sender, "", m.Kind, m.Text, m.Data)
	content = protocol.AppendDanmaku(content, m.Danmaku)
	content = protocol.AppendReplyTo(content, m.ReplyTo) // edges send none below rpc.LevelReplies
	sum := sha256.Sum256(content)
	return sum[:16]
}
