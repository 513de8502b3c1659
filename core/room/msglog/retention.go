package msglog

import (
	"math"

	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// trimBytes bounds the cold messages that one entry trims, because it reads them. That takes a few milliseconds.
	// Each touched room may also trim twice as much as the entry has appended to it.
	trimBytes = 2 << 20
	// trimOverhead is counted for each message in addition to its size.
	trimOverhead = 256
	// trimIntervalMS is when a room continues to trim after it has reached the bound.
	trimIntervalMS = 100
)

// sweepBlocks bounds the blocks that one entry evicts or deletes. For each log, two more are allowed, which is more than
// the entry can have appended.
const sweepBlocks = 1024

// A Budget bounds the work of Maintain in one entry, for all logs together.
type Budget struct {
	trim  int // bytes of messages that may leave the history
	sweep int // blocks that may be evicted or deleted
	erase int // bytes of blocks that may be read to erase texts
}

// NewBudget returns the budget of one entry.
func (s *Set) NewBudget() Budget {
	b := Budget{trim: trimBytes, sweep: sweepBlocks, erase: eraseBytes}
	if s.tx.Level < rpc.LevelColdHistory { // earlier releases trim everything at once, and replicas must agree
		b.trim = math.MaxInt / 2
	}
	return b
}

// Maintain applies retention, evicts expired keys, deletes unneeded blocks and erases retracted texts.
func (l *Log) Maintain(p *rpc.Policy, b *Budget) {
	l.storesExtent = l.tx.Level >= rpc.LevelColdHistory

	// Each log may exceed the shared budget by more than this entry has appended, so that it never falls behind.
	appended := int(l.entry.bytes) + int(l.entry.count)*trimOverhead
	b.trim = min(b.trim, l.trim(p, b.trim+2*appended))

	// The blocks that cool down now may not be in the store yet, so erasing stops before them.
	windowStart := l.keys.first
	b.sweep = min(b.sweep, l.sweep(b.sweep+2))
	l.coolDown(p)
	b.erase = l.eraseTexts(windowStart, b.erase)
}

// NextDue returns when Maintain must be called next, even if nobody uses the room. It takes the earliest of the log's
// own deadlines and the caller's, which may be txn.Never. The result is usually rounded up to the next full second.
func (l *Log) NextDue(p *rpc.Policy, deadline int64) int64 {
	now := l.tx.Time
	if l.mustTrim() {
		return now + trimIntervalMS
	}

	if l.first <= l.head && l.expires() {
		deadline = min(deadline, l.frontTime+int64(p.RetainAgeMs))
	}
	if l.keys.first <= l.head {
		deadline = min(deadline, l.timeOf(l.keys.first, now)+keyWindowMS)
	}
	if l.hasUnneeded() {
		deadline = now
	}
	if l.erasure != nil {
		deadline = min(deadline, l.erasure.due())
	}

	if deadline == txn.Never {
		return deadline
	}
	return txn.NextSecond(max(deadline, now))
}

// TrimsBeforeDue reports whether an effective policy removes messages before the log's next Maintain would.
func (l *Log) TrimsBeforeDue(p *rpc.Policy) bool {
	if l.first > l.head || !l.expires() {
		return false
	}

	exceedsLimits := l.head+1-l.first > uint64(p.RetainMessages) || l.bytes > p.RetainBytes
	return exceedsLimits || txn.NextSecond(l.frontTime+int64(p.RetainAgeMs)) < l.Due
}

// trim advances first as far as the retention requires and the budget allows. The rest stays in the room's backlog.
// Readers skip both the trimmed messages and the backlog; sweep deletes the records. It returns the rest of the
// budget.
func (l *Log) trim(p *rpc.Policy, budget int) int {
	l.extendBacklog(p, l.tx.Time)
	for l.tx.Err() == nil && l.mustTrim() {
		cold := l.front < l.keys.first
		if cold && budget <= 0 {
			return 0
		}

		b := l.blockFrom(l.front)
		for ; l.first <= b.last() && l.mustTrim(); l.first++ {
			size := b.sizes[l.first-b.first]
			l.bytes -= uint64(size)
			l.backlog.bytes -= min(l.backlog.bytes, uint64(size))
			if cold {
				budget -= int(size) + trimOverhead
			}
		}
		if l.tx.Level >= rpc.LevelTrimmed {
			l.trimmedWallMS = b.wallMS
		}

		switch {
		case l.first > l.head:
			l.front, l.frontTime = 0, 0
		case l.first > b.last():
			next := l.blockFrom(l.first)
			l.front = l.first
			l.frontTime = next.time
		}
	}

	l.backlog = backlog{}
	return max(budget, 0)
}

// sweep evicts expired keys and deletes unneeded blocks, together at most budget blocks. It returns the rest of the
// budget.
func (l *Log) sweep(budget int) int {
	for budget > 0 && l.keys.len() > 0 {
		block := l.blockOf(l.keys.first)
		if l.tx.Time <= block.time+keyWindowMS {
			break
		}
		l.keys.evict(int(block.count))
		budget--
	}

	for budget > 0 && l.tx.Err() == nil && l.hasUnneeded() {
		firstInMemory := l.head + 1 - uint64(l.sizes.Len())
		if l.indexed && l.oldest >= firstInMemory {
			break // its records are needed, and the store has them only after it has cooled down
		}

		block := l.blockFrom(l.oldest).blockInfo
		// Keep at least 1, so that the decrement below does not make the budget negative.
		budget = max(budget-l.deleteIndex(block), 1)
		l.set.deferred.deleteBlock(l, block.first)
		l.deleteRetractions(block)
		l.dropOutlines(block.last() + 1)

		l.oldest, l.oldestLast = 0, 0
		if block.last() < l.head {
			next := l.blockFrom(block.last() + 1)
			l.oldest = block.last() + 1
			l.oldestLast = next.last()
		}
		budget--
	}
	return budget
}

// hasUnneeded reports whether the oldest stored block can be deleted.
func (l *Log) hasUnneeded() bool { return l.oldest != 0 && l.oldestLast < l.needed() }

// coolDown removes the blocks without keys from memory.
func (l *Log) coolDown(p *rpc.Policy) {
	for l.blocks.Len() > 0 && l.blocks.At(0).first < l.keys.first {
		b := l.blocks.At(0)
		// From now on the block is read from the store. If its write may still be deferred, force it before the next entry.
		l.tx.Urgent = l.tx.Urgent || b.time >= l.set.deferred.writtenAt

		l.set.windowBytes -= b.memory()
		if l.nearLimit(p) {
			l.outlineCooled(sizedBlock{*b, l.sizes.Items()[:b.count]})
		}
		l.sizes.Pop(int(b.count))
		l.blocks.Pop(1)
	}
}

// needed returns the first seq whose block is needed: for the history, for keys, or because it is pinned.
func (l *Log) needed() uint64 {
	from := min(l.first, l.keys.first)
	if l.pins > 0 {
		from = min(from, l.pinnedFrom)
	}
	return from
}

// Pin keeps the blocks from a seq on in the store, even after they have left the history. Pins are not stored.
func (l *Log) Pin(first uint64) {
	if l.pins == 0 {
		l.pinnedFrom = first
	}
	l.pins++
}

// Unpin releases the oldest pin, which has covered the messages up to last. It reports whether Maintain has work.
func (l *Log) Unpin(last uint64) bool {
	l.pins--
	l.pinnedFrom = last + 1
	return l.hasUnneeded()
}

// Pins returns the number of pins, and the first seq that they keep.
func (l *Log) Pins() (n int, from uint64) { return l.pins, l.pinnedFrom }
