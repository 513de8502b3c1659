package msglog

import "encoding/binary"

// An outline describes consecutive blocks without their content, in about six bytes for a block with one message. It is
// only a cache of the store: no result depends on it. A nil outline is empty.
//
// Each block is a series of varints: its count and two flags, the time since the block before, by how much the wall
// clock has stepped if it has, and the sizes of its records.
type outline struct {
	data  []byte
	start outlineCursor // before the first block that is still needed
	hint  outlineCursor // before the newest block that find has returned
	end   outlineCursor
}

// An outlineCursor is a position between two blocks.
type outlineCursor struct {
	offset       int
	seq          uint64 // of the next block
	time, wallMS int64  // of the previous block
}

const (
	outlineRetracts = 1 << iota
	outlineStepped
	outlineFlagBits = iota
)

// newOutline returns an empty outline whose first block will be b.
func newOutline(b blockInfo) *outline {
	at := outlineCursor{seq: b.first, time: b.time, wallMS: b.wallMS}
	return &outline{start: at, hint: at, end: at}
}

// memory returns the bytes that the outline occupies.
func (o *outline) memory() int {
	const self = 128
	if o == nil {
		return 0
	}
	return self + cap(o.data)
}

// has reports whether the outline covers a seq.
func (o *outline) has(seq uint64) bool { return o != nil && o.start.seq <= seq && seq < o.end.seq }

// add appends the block that begins at end.seq.
func (o *outline) add(b sizedBlock) {
	elapsed := b.time - o.end.time
	step := b.wallMS - o.end.wallMS - elapsed
	header := uint64(b.count) << outlineFlagBits
	if b.retracts {
		header |= outlineRetracts
	}
	if step != 0 {
		header |= outlineStepped
	}

	o.data = binary.AppendUvarint(binary.AppendUvarint(o.data, header), uint64(elapsed))
	if step != 0 {
		o.data = binary.AppendVarint(o.data, step)
	}
	for _, size := range b.sizes {
		o.data = binary.AppendUvarint(o.data, uint64(size))
	}

	o.end = outlineCursor{len(o.data), b.last() + 1, b.time, b.wallMS}
}

// next decodes the block at a cursor into b, whose sizes it reuses, and returns the cursor after it.
func (o *outline) next(at outlineCursor, b *sizedBlock) outlineCursor {
	read := func() uint64 {
		value, n := binary.Uvarint(o.data[at.offset:])
		at.offset += n
		return value
	}

	header := read()
	elapsed := int64(read())
	b.blockInfo = blockInfo{
		first:    at.seq,
		time:     at.time + elapsed,
		wallMS:   at.wallMS + elapsed,
		count:    uint32(header >> outlineFlagBits),
		retracts: header&outlineRetracts != 0,
	}
	if header&outlineStepped != 0 {
		step, n := binary.Varint(o.data[at.offset:])
		b.wallMS += step
		at.offset += n
	}

	b.sizes = b.sizes[:0]
	for range b.count {
		b.sizes = append(b.sizes, uint32(read()))
	}
	return outlineCursor{at.offset, b.last() + 1, b.time, b.wallMS}
}

// find decodes the block that begins with first into b, and reports whether there is one. It is fast near the start, and
// at or shortly after the newest block that was found.
func (o *outline) find(first uint64, b *sizedBlock) bool {
	if !o.has(first) {
		return false
	}

	at := o.start
	if o.hint.seq <= first {
		at = o.hint
	}
	for at.seq < first {
		at = o.next(at, b)
	}
	if at.seq != first {
		return false
	}

	if at.seq > o.hint.seq {
		o.hint = at
	}
	o.next(at, b)
	return true
}

// dropBefore drops the blocks before a seq, and returns nil if none is left. It overwrites scratch.
func (o *outline) dropBefore(seq uint64, scratch *sizedBlock) *outline {
	if o == nil || seq >= o.end.seq {
		return nil
	}

	if o.hint.seq <= seq {
		o.start = o.hint
	}
	for o.start.seq < seq {
		o.start = o.next(o.start, scratch)
	}
	if o.hint.seq < o.start.seq {
		o.hint = o.start
	}

	// Move the data to the front once more than an eighth is unused, and to a smaller array if little is left.
	if dropped := o.start.offset; dropped > len(o.data)/8 {
		rest := o.data[dropped:]
		if len(rest) < cap(o.data)/4 {
			o.data = nil
		}
		o.data = append(o.data[:0], rest...)
		o.start.offset = 0
		o.hint.offset = o.hint.offset - dropped
		o.end.offset = len(rest)
	}
	return o
}
