package outbox

import (
	"bytes"
	"slices"

	"github.com/barrage-im/barrage/core/room/container"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxRecentBytes bounds the copies of a queue's newest records: about a thousand chat messages.
const maxRecentBytes = 256 << 10

// recentRecords keeps copies of a queue's newest records with their messages, so that a reader that keeps up does not
// need the store. It is only a cache, and is emptied by everything that changes how a stored record is read: a
// retraction, an erasure, a restore or a split.
type recentRecords struct {
	records container.Queue[recentRecord]
	bytes   int
}

// The slices of a recentRecord are shared, and never changed.
type recentRecord struct{ encoded, messages []byte }

func (r recentRecord) memory() int {
	const structBytes = 48
	return structBytes + cap(r.encoded) + cap(r.messages)
}

func (c *recentRecords) add(encoded, messages []byte) {
	r := recentRecord{bytes.Clone(encoded), messages}
	c.records.Push(r)
	c.bytes += r.memory()

	for c.bytes > maxRecentBytes {
		c.keep(c.records.Len() - 1)
	}
}

// keep drops all but the newest n records.
func (c *recentRecords) keep(n int) {
	for c.records.Len() > n {
		c.bytes -= c.records.At(0).memory()
		*c.records.At(0) = recentRecord{}
		c.records.Pop(1)
	}
}

// forgetRecent makes all readers use the store for the records so far.
func (o *Outbox) forgetRecent() {
	for q := range o.queues {
		o.queues[q].recent.keep(0)
	}
}

// A Tail is the end of a queue at one moment. It may be used while further entries are applied.
type Tail struct {
	Next     uint64 // the number of the next record
	InMemory bool   // whether Tail.Events may be called in place of Events

	shard, queue uint32
	after        uint64
	records      []recentRecord
}

// Tail returns the records of a queue after a number.
func (o *Outbox) Tail(queue uint32, after uint64) Tail {
	q := &o.queues[queue]
	t := Tail{Next: q.next(), shard: o.tx.Shard, queue: queue, after: after}
	recent := q.recent.records.Items()
	if unread := t.Next - after - 1; after < t.Next && unread <= uint64(len(recent)) {
		t.InMemory = true
		t.records = slices.Clone(recent[len(recent)-int(unread):])
	}
	return t
}

// Events returns the tail's events that a webhook wants, and the number of the last record that was read. The result
// equals that of the package's function Events, but comes from memory. t.InMemory must be true.
func (t Tail) Events(w *rpc.Webhook, retention Retention) (batches []*rpc.RoomEvents, passed uint64, err *protocol.Error) {
	records := make([]record, min(len(t.records), maxScanned))
	for i := range records {
		records[i], _ = decodeRecord(t.records[i].encoded) // this process has encoded it
		records[i].messages = t.records[i].messages
	}
	return newEventReader(nil, t.shard, w, t.queue, t.after, retention).expand(records, nil)
}
