package msglog

import "github.com/barrage-im/barrage/protocol/rpc"

// Memory has only the recent blocks whose message keys are still remembered: the key window. Older blocks are cold.
// Retention needs their times and sizes. It takes them from an outline, a compact summary in memory, or else from
// the store. Every replica has the same bytes there, so all come to the same result.
// See docs/adr/0052-history-stays-on-disk.md.

const (
	// MaxOutlineBytes bounds the memory for a shard's outlines of blocks that have left the key window. It is enough for
	// about seven million messages. Blocks without an outline are read from the store. After a restart, there are no
	// outlines.
	MaxOutlineBytes = 48 << 20
	// maxRoomOutline keeps a few long histories from using all of that, in bytes.
	maxRoomOutline = 64 << 10

	// A read ahead ends after aheadBlocks blocks or aheadBytes bytes. It pays off because one seek costs as much as reading
	// about a hundred further blocks.
	aheadBlocks = 96
	aheadBytes  = 32 << 10
	// firstBlocks replaces aheadBlocks for a room that has read nothing lately. The room may be so quiet that releaseAhead
	// would free further blocks before they are needed.
	firstBlocks = 3
)

// readAhead buffers cold blocks that a room has read because it will need them soon.
type readAhead struct {
	front  *outline // where the history begins
	oldest *outline // where the stored blocks begin; far behind front if a webhook keeps them
}

// blockFrom returns the stored block that begins with first. Its sizes are valid until the next call. If it cannot be
// read, the entry fails, and the block is empty.
func (l *Log) blockFrom(first uint64) sizedBlock {
	firstInMemory := l.head + 1 - uint64(l.sizes.Len())
	if first >= firstInMemory {
		b := l.blockOf(first)
		return sizedBlock{*b, l.sizes.Items()[first-firstInMemory:][:b.count]}
	}

	b := &l.set.scratchBlock
	if !l.cooled.find(first, b) && !l.readAheadFrom(first, firstInMemory-1).find(first, b) {
		l.tx.Fail(missingBlock(l.name, first))
		return sizedBlock{blockInfo: blockInfo{first: first}}
	}
	return *b
}

// readAheadFrom returns an outline with the block that begins at first. If it has to read, it stops at last.
func (l *Log) readAheadFrom(first, last uint64) *outline {
	limit := aheadBlocks
	if l.ahead == nil {
		l.ahead = &readAhead{}
		limit = firstBlocks
	}

	ahead := l.ahead
	switch {
	case ahead.front.has(first):
		return ahead.front
	case ahead.oldest.has(first):
		return ahead.oldest
	case first < l.front || l.front == 0:
		ahead.oldest = l.readOutline(first, last, limit)
		return ahead.oldest
	}

	// Trimming is done with this outline, but sweep will soon need it to delete the same blocks.
	if ahead.front.has(l.oldest) {
		ahead.oldest = ahead.front
	}
	ahead.front = l.readOutline(first, last, limit)
	return ahead.front
}

// readOutline returns an outline of the stored blocks that begin at the seqs lo … hi. It stops after limit blocks, or
// after aheadBytes.
func (l *Log) readOutline(lo, hi uint64, limit int) (o *outline) {
	next := lo
	size := 0
	found := &l.set.scratchBlock
	l.tx.Fail(scanBlocks(l.tx.Store, l.path, lo, hi, false /* reverse */, func(b block) (bool, error) {
		if b.first != next {
			return false, missingBlock(l.name, next)
		}
		if err := found.describe(b); err != nil {
			return false, err
		}

		if o == nil {
			o = newOutline(b.blockInfo)
		}
		o.add(*found)

		next = b.last() + 1
		size += len(b.records)
		limit--
		return limit > 0 && size < aheadBytes, nil
	}))
	return o
}

// nearLimit reports whether a room trims its history, or soon will. Other rooms need no outline.
func (l *Log) nearLimit(p *rpc.Policy) bool {
	hasTrimmed := l.first > 1
	halfFull := 2*l.head > uint64(p.RetainMessages) || 2*l.bytes > p.RetainBytes
	return l.expires() && (hasTrimmed || halfFull)
}

// outlineCooled adds a block that leaves the key window to the room's outline, if it is still stored and the limits
// allow it. After a block was left out, the room begins a new outline when it has used up the old one.
func (l *Log) outlineCooled(b sizedBlock) {
	o := l.cooled
	before := o.memory()
	switch {
	case l.oldest == 0 || b.first < l.oldest:
		return
	case l.set.outlineBytes >= l.set.OutlineLimit || before >= maxRoomOutline:
		return
	case o == nil:
		l.cooled = newOutline(b.blockInfo)
	case o.end.seq != b.first:
		return
	}

	l.cooled.add(b)
	l.set.outlineBytes += l.cooled.memory() - before
}

// dropOutlines removes the blocks before a seq from all outlines.
func (l *Log) dropOutlines(before uint64) {
	l.set.outlineBytes -= l.cooled.memory()
	l.cooled = l.cooled.dropBefore(before, &l.set.scratchBlock)
	l.set.outlineBytes += l.cooled.memory()

	if a := l.ahead; a != nil {
		a.front = a.front.dropBefore(before, &l.set.scratchBlock)
		a.oldest = a.oldest.dropBefore(before, &l.set.scratchBlock)
	}
}

// releaseAhead frees what a room has read if nothing is due soon.
func (l *Log) releaseAhead(now int64) {
	if l.Due > now+2*keyWindowMS || l.oldest == 0 || l.oldest >= l.keys.first {
		l.ahead = nil
	}
}
