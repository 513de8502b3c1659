package outbox

import (
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Trim deletes the records that are no longer needed, and those beyond the limits. It calls unpinned for each
// room whose log can now delete blocks.
func (o *Outbox) Trim(unpinned func(room string)) {
	if !o.enabled {
		return
	}

	// Remove the records that are too old, or delivered and no longer kept for a replay.
	budget := maxTrimmed
	firstBefore := [rpc.EventQueues]uint64{}
	for q := range o.queues {
		queue := &o.queues[q]
		firstBefore[q] = queue.first
		for ; budget > 0 && o.expiry(q) <= o.tx.Time; budget-- {
			if queue.first > o.delivered[q] {
				o.lastLossAt = o.tx.WallTimeMS()
				o.effects.Expired++
			}
			o.popReference(queue, unpinned)
		}
	}

	// Then remove the oldest ones until the rest fits the byte limit.
	for ; budget > 0 && o.overLimit(); budget-- {
		queue := o.oldest(true /* received */) // events that are kept only for a replay never displace undelivered ones
		if queue == nil {
			queue = o.oldest(false /* received */)
			o.lastLossAt = o.tx.WallTimeMS()
			o.effects.Overflowed++
		}
		o.popReference(queue, unpinned)
	}

	// So far they have only left memory. Delete them from the store too.
	changed := false
	for q := range o.queues {
		if to := o.queues[q].first; to != firstBefore[q] {
			o.deleteRecords(q, firstBefore[q], to)
			changed = true
		}
	}
	if changed {
		o.storeNumbers()
	}
	o.trimErasures()
}

// overLimit reports whether a record must be deleted. Delivered ones leave a quarter of the limit free: a replay
// makes them undelivered, and new events must not push them out before they are sent.
func (o *Outbox) overLimit() bool {
	limit := min(o.keepBytes, o.ByteLimit)
	return o.bytes > limit || o.bytes > limit/4*3 && o.oldest(true /* received */) != nil
}

func (o *Outbox) deleteRecords(queue int, from, to uint64) {
	if to-from > singleDeletes {
		o.tx.Batch.DeleteRange(eventKey(queue, from), eventKey(queue, to))
		return
	}
	for number := from; number < to; number++ {
		o.tx.Batch.Delete(eventKey(queue, number))
	}
}

// expiry returns when the oldest record of a queue is no longer needed, or too old.
func (o *Outbox) expiry(q int) int64 {
	queue := &o.queues[q]
	switch {
	case queue.refs.Len() == 0:
		return txn.Never
	case queue.first > o.delivered[q]:
		return queue.refs.At(0).time + keepEventsMS + 1
	case o.replayMS == 0:
		return 0
	}
	return ((queue.refs.At(0).time+o.replayMS)/1000 + 1) * 1000 // a full second, so that one entry deletes many
}

// oldest returns the queue whose first record is the oldest, or nil. If received is true, it considers only records
// that all webhooks have received; otherwise only those that some webhook still lacks.
func (o *Outbox) oldest(received bool) (found *eventQueue) {
	for q := range o.queues {
		queue := &o.queues[q]
		if queue.refs.Len() == 0 {
			continue
		}

		delivered := queue.first <= o.delivered[q]
		isOlder := found == nil || queue.refs.At(0).time < found.refs.At(0).time
		if delivered == received && isOlder {
			found = queue
		}
	}
	return found
}

// popReference removes the oldest record of a queue from memory.
func (o *Outbox) popReference(queue *eventQueue, unpinned func(room string)) {
	ref := *queue.refs.At(0)
	queue.refs.Pop(1)
	queue.recent.keep(queue.refs.Len())
	queue.first++
	o.bytes -= int64(ref.bytes)
	o.completeSince = max(o.completeSince, ref.time+1)
	if ref.log != nil && ref.log.Unpin(ref.last) {
		unpinned(ref.name)
	}
}

// Due returns when a tick is needed for Trim.
func (o *Outbox) Due() int64 {
	due := txn.Never
	if !o.enabled {
		return due
	}
	for q := range o.queues {
		due = min(due, o.expiry(q))
	}
	if due <= o.tx.Time || o.overLimit() {
		return max(o.tx.Time, 1) // with the next tick
	}
	return due
}
