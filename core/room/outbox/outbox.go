// Package outbox keeps the events of a shard until its webhooks have received them.
//
// The events of one log entry in one room are stored as one record. A record does not copy messages: it pins their
// blocks in the room's log. Memory has only a small reference to each record. Records are numbered in queues, which are
// delivered independently of each other, and each webhook has a cursor in each queue. A room is always in the same queue.
package outbox

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/audit"
	"github.com/barrage-im/barrage/core/room/container"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of the events that wait for webhooks. Above them, the oldest records are deleted, and the webhooks that have
// not received them get events.lost.
const (
	// recordOverhead is the overhead that is counted for each record: for its memory, and for the block that
	// it keeps.
	recordOverhead = 256

	keepEventsMS = int64(rpc.MaxEventAgeMS)
	// maxTrimmed bounds the records that one entry deletes.
	maxTrimmed = 4096
	// singleDeletes is the largest number of a queue's records that are deleted one by one. At the byte limit
	// every entry deletes a few, and that many deleted ranges would slow down all reads of the store.
	singleDeletes = 64
)

// An Outbox retains the events that webhooks have not received yet, or may want again.
type Outbox struct {
	ByteLimit int64 // rpc.MaxEventBytes, except in tests

	tx      *txn.Tx
	audit   *audit.Log
	enabled bool // whether the shard has ever had webhooks; until then nothing is stored

	version       uint64   // of the webhooks
	hooks         []*hook  // those that are on or paused, by name
	stopped       []string // names of the others
	queues        [rpc.EventQueues]eventQueue
	lastLossAt    int64 // when a record was last deleted before all webhooks had received it; wall-clock time
	bytes         int64 // of all records
	completeSince int64 // all records from this time on are still kept; the shard's time

	erasures container.Queue[erasure] // the oldest first

	// From the table of webhooks.
	keepBytes    int64  // the largest size of events that any webhook asks to keep
	replayMS     int64  // the longest time for replays that any webhook asks for
	regionChange uint64 // the number of the newest change of a region

	delivered [rpc.EventQueues]uint64 // the number up to which all webhooks have received a queue

	// Of the current entry.
	sanctionChanges []sanctionChange
	decisions       []record
	effects         Effects
}

// Effects is what the readers of an outbox must know about one log entry.
type Effects struct {
	Queues              uint16 // bit i: queue i has new events, or the webhooks have changed
	Expired, Overflowed int    // undelivered records that were deleted because of their age, and of the byte limit
	Erased              uint16 // bit i: events that were read from queue i may have text that is now erased
}

// New returns an outbox without webhooks. Replays are recorded in log.
func New(tx *txn.Tx, log *audit.Log) *Outbox {
	return &Outbox{ByteLimit: rpc.MaxEventBytes, tx: tx, audit: log}
}

// Enabled reports whether the shard has ever had webhooks.
func (o *Outbox) Enabled() bool { return o.enabled }

// HasRoom reports whether there are events of a matching room.
func (o *Outbox) HasRoom(match func(string) bool) bool {
	for q := range o.queues {
		if slices.ContainsFunc(o.queues[q].refs.Items(), func(ref reference) bool { return match(ref.name) }) {
			return true
		}
	}
	return false
}

// eventQueue has consecutive records. The number of the first one continues to grow when there are none.
type eventQueue struct {
	first  uint64
	refs   container.Queue[reference]
	recent recentRecords // a cache of the newest records
}

// reference is the in-memory part of a stored record.
type reference struct {
	time  int64 // the shard's time
	bytes int
	name  string      // of its room; empty: it is about none
	log   *msglog.Log // nil: it refers to no messages
	last  uint64      // seq of the last message
}

func (q *eventQueue) next() uint64 { return q.first + uint64(q.refs.Len()) }

// QueueOf returns the queue of a room. All rooms of a shard may have the same FNV-1a hash modulo 16, because that
// selects the shard, so the hash is mixed.
func QueueOf(room string) int {
	const offset, prime, mix = 14695981039346656037, 1099511628211, 0x9e3779b97f4a7c15
	about, known := AboutRoom(room)
	if !known {
		about = room
	}

	h := uint64(offset)
	for i := range len(about) {
		h = (h ^ uint64(about[i])) * prime
	}
	return int(h * mix >> 60)
}

// updateDelivered recomputes delivered from the cursors of the webhooks.
func (o *Outbox) updateDelivered() {
	for q := range o.delivered {
		o.delivered[q] = math.MaxUint64
		for _, h := range o.hooks {
			o.delivered[q] = min(o.delivered[q], h.cursors[q])
		}
	}
}

// add stores a record at the end of a queue. l has its messages, if there are any.
func (o *Outbox) add(queue int, rec *record, l *msglog.Log) {
	k := append(o.tx.Key[:0], keyspace.Event, byte(queue))
	k = binary.BigEndian.AppendUint64(k, o.queues[queue].next())
	header := machine.BeginValue(o.tx.Value)
	v := rec.append(header)

	// Only a read from the store applies the rules of erasures.
	if recent := &o.queues[queue].recent; o.mayErase(rec) {
		recent.keep(0)
	} else {
		recent.add(v[len(header):], rec.messages)
	}

	o.tx.Batch.Set(k, machine.EndValue(k, v))
	o.tx.Key, o.tx.Value = k, v
	o.push(queue, rec, l)
	o.effects.Queues |= 1 << queue
}

// push adds the reference to a record that is already stored.
func (o *Outbox) push(queue int, rec *record, l *msglog.Log) {
	ref := reference{time: rec.time, bytes: rec.bytes, name: rec.room}
	if rec.count > 0 {
		ref.log = l
		ref.last = rec.last()
		l.Pin(rec.first)
	}
	o.queues[queue].refs.Push(ref)
	o.bytes += int64(ref.bytes)
}
