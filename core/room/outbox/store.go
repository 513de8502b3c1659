package outbox

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func eventKey(queue int, number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{keyspace.Event, byte(queue)}, number)
}

// storeNumbers stores when undelivered records were last deleted, the number of each queue's oldest record, and the time
// since which all records are still stored.
func (o *Outbox) storeNumbers() {
	v := keyspace.Uvarints(uint64(o.lastLossAt))
	for q := range o.queues {
		v = binary.AppendUvarint(v, o.queues[q].first)
	}
	o.tx.Put([]byte{keyspace.Numbers}, binary.AppendUvarint(v, uint64(o.completeSince)))
}

// LoadNumbers loads the numbers of the queues, and reports whether they are valid. It precedes the other Load methods.
func (o *Outbox) LoadNumbers(_, v []byte) bool {
	first, lastLossAt, completeSince, ok := decodeNumbers(v)
	o.enabled = true
	o.lastLossAt = lastLossAt
	o.completeSince = completeSince
	for q := range first {
		o.queues[q].first = first[q]
	}
	o.updateDelivered()
	return ok
}

func decodeNumbers(v []byte) (first [rpc.EventQueues]uint64, lastLossAt, completeSince int64, ok bool) {
	f := keyspace.Fields{Rest: v}
	lastLossAt = int64(f.Uvarint())
	for q := range first {
		first[q] = f.Uvarint()
	}
	completeSince = int64(f.Optional())
	return first, lastLossAt, completeSince, !f.Bad
}

// LoadRecord loads the next record of a queue. logOf returns the log of a room, or nil.
func (o *Outbox) LoadRecord(k, v []byte, logOf func(room string) *msglog.Log) bool {
	// The key is the queue in one byte, and the number. Numbers must have no gaps.
	if !o.enabled || len(k) != 9 || k[0] >= rpc.EventQueues || binary.BigEndian.Uint64(k[1:]) != o.queues[k[0]].next() {
		return false
	}

	rec, ok := decodeRecord(v)
	if !ok {
		return false
	}
	l := logOf(rec.room)
	if rec.count > 0 && (l == nil || l.Epoch() != rec.epoch) {
		return false
	}

	o.push(int(k[0]), &rec, l)
	return true
}

func cursorsKey(webhook string) []byte { return append([]byte{keyspace.Cursors}, webhook...) }

func (o *Outbox) storeCursors(h *hook) {
	var v []byte
	for _, c := range h.cursors {
		v = binary.AppendUvarint(v, c)
	}
	v = binary.AppendUvarint(binary.AppendUvarint(v, uint64(h.enabledAt)), h.replays)

	// During a replay, the webhook has acknowledged records beyond its cursors. Store the distances rather than the
	// numbers, so that a restore need not shift them.
	var ahead [rpc.EventQueues]uint64
	for q, c := range h.cursors {
		ahead[q] = max(h.acknowledged[q], c) - c
	}
	replaying := ahead != [rpc.EventQueues]uint64{}
	if h.widenedAt != 0 || replaying {
		v = binary.AppendUvarint(v, uint64(h.widenedAt))
	}
	if replaying {
		v = append(v, keyspace.Uvarints(ahead[:]...)...)
	}

	o.tx.Put(cursorsKey(h.Name), v)
	h.dirty = false
}

// LoadWebhooks loads the table of webhooks.
func (o *Outbox) LoadWebhooks(_, v []byte) bool {
	in := &rpc.Webhooks{}
	if proto.Unmarshal(v, in) != nil || !o.enabled {
		return false
	}
	o.setTable(in)
	return true
}

// LoadCursors loads the cursors of a webhook, after LoadWebhooks.
func (o *Outbox) LoadCursors(k, v []byte) bool {
	h := o.hook(string(k))
	if h == nil {
		return false
	}

	f := keyspace.Fields{Rest: v}
	for q := range h.cursors {
		h.cursors[q] = f.Uvarint()
	}
	h.enabledAt = int64(f.Optional())
	h.replays = f.Optional()
	h.widenedAt = int64(f.Optional())
	if len(f.Rest) > 0 {
		for q, c := range h.cursors {
			h.acknowledged[q] = c + f.Uvarint()
		}
	}

	o.updateDelivered()
	return !f.Bad
}
