package room

import (
	"math"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// trimBytes bounds the cold messages that one entry trims, because it reads them. That takes a few milliseconds.
	// Each touched room may also trim twice as much as the entry has appended to it.
	trimBytes = 2 << 20
	// trimOverhead is counted for each message in addition to its size.
	trimOverhead = 256
	// trimPauseMS is when a room continues to trim after it has reached the bound.
	trimPauseMS = 100
)

// trimBudget returns how much one entry may trim. Earlier releases trim everything at once, and replicas must agree.
func (s *Shard) trimBudget() int {
	if s.Level() < rpc.LevelColdHistory {
		return math.MaxInt / 2
	}
	return trimBytes
}

// trim advances first as far as the retention requires and the budget allows. The rest stays in the room's backlog.
// Readers get neither from then on; sweep deletes the records. It returns the rest of the budget.
func (s *Shard) trim(r *room, budget int) int {
	r.extendBacklog(s.time)
	for s.failed == nil && r.mustTrim() {
		cold := r.front < r.keys.first
		if cold && budget <= 0 {
			return 0
		}
		b := s.blockFrom(r, r.front)
		for ; r.first <= b.last() && r.mustTrim(); r.first++ {
			size := b.sizes[r.first-b.first]
			r.bytes -= uint64(size)
			r.backlog.bytes -= min(r.backlog.bytes, uint64(size))
			if cold {
				budget -= int(size) + trimOverhead
			}
		}
		if s.Level() >= rpc.LevelTrimmed {
			r.trimmedDay = b.day
		}
		switch {
		case r.first > r.head:
			r.front, r.frontTime = 0, 0
		case r.first > b.last():
			r.front, r.frontTime = r.first, s.blockFrom(r, r.first).time
		}
	}
	r.backlog = backlog{}
	return max(budget, 0)
}

// sweep forgets expired keys and deletes unneeded blocks, together at most budget blocks. It returns the rest of the
// budget.
func (s *Shard) sweep(r *room, budget int) int {
	for budget > 0 && r.keys.len() > 0 {
		block := r.blockOf(r.keys.first)
		if s.time <= block.time+keyWindowMS {
			break
		}
		r.keys.forget(int(block.count))
		budget--
	}
	for budget > 0 && s.failed == nil && r.hasUnneeded() {
		if r.indexed && r.oldest >= r.head+1-uint64(r.sizes.len()) {
			break // its records are needed, and the store has them only after it has cooled down
		}
		block := s.blockFrom(r, r.oldest).blockInfo
		budget = max(budget-s.forgetComments(r, block), 1)
		s.deferred.deleteBlock(r, block.first)
		s.forgetRetractions(r, block)
		r.oldest, r.oldestLast = 0, 0
		if block.last() < r.head {
			r.oldest, r.oldestLast = block.last()+1, s.blockFrom(r, block.last()+1).last()
		}
		budget--
	}
	s.coolDown(r)
	return budget
}

// hasUnneeded reports whether the oldest stored block can be deleted.
func (r *room) hasUnneeded() bool { return r.oldest != 0 && r.oldestLast < r.needed() }

// coolDown removes the blocks without keys from memory.
func (s *Shard) coolDown(r *room) {
	for r.blocks.len() > 0 && r.blocks.at(0).first < r.keys.first {
		b := r.blocks.at(0)
		s.deferred.urgent = s.deferred.urgent || b.time >= s.deferred.written
		s.window -= b.memory()
		r.sizes.pop(int(b.count))
		r.blocks.pop(1)
	}
}
