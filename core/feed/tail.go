package feed

import (
	"slices"
	"sync"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A tailCache follows the entries that one shard applies, for the feeds of this node. It keeps a tail for every room
// that has a cursor, and drops the blocks that all cursors have passed.
//
// Lock order: tailCache.mu, then feed.mu.
type tailCache struct {
	mu    sync.Mutex // guards the fields below, and the epoch, next and update of every cursor
	rooms map[string]*tail
	peak  shrink.Peak // of rooms
	bytes int         // size of all tails

	survive string // the kind of outage that the shard survives: see setSurvive
}

// unknownEpoch is the epoch of a tail or a cursor that must look at its room again.
const unknownEpoch = 0

// A tail buffers the newest blocks of one room. The blocks are consecutive: each one begins after the previous one.
type tail struct {
	epoch   uint64
	blocks  []msglog.Block
	bytes   int
	head    uint64 // newest known seq of epoch; the blocks may end before it
	cursors map[*cursor]struct{}
	woken   int // cursors that were woken and have not reached the head since, roughly
	pace    pace
}

// watch adds a cursor.
func (tc *tailCache) watch(c *cursor) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	if tc.rooms == nil {
		tc.rooms = map[string]*tail{}
	}
	t := tc.rooms[c.room]
	if t == nil {
		t = &tail{cursors: map[*cursor]struct{}{}}
		tc.rooms[c.room] = t
	}
	t.cursors[c] = struct{}{}
}

// unwatch removes a cursor. The tail is removed with its last cursor.
func (tc *tailCache) unwatch(c *cursor) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	t := tc.rooms[c.room]
	if t == nil {
		return
	}

	delete(t.cursors, c)
	t.woken--
	if len(t.cursors) == 0 {
		tc.bytes -= t.bytes
		t.pace.stop()
		shrink.Delete(&tc.rooms, &tc.peak, c.room)
	}
}

// applied stores the effects of an entry. It is called by the shard's apply goroutine.
func (tc *tailCache) applied(e *room.Effects) {
	if len(e.Blocks) == 0 && len(e.Updates) == 0 && len(e.DroppedRooms) == 0 {
		return
	}

	tc.mu.Lock()
	defer tc.mu.Unlock()
	if len(tc.rooms) == 0 {
		return
	}

	for _, g := range e.DroppedRooms {
		if t := tc.rooms[g.Room]; t != nil {
			tc.resetLocked(t, unknownEpoch)
			t.wakeLocked()
		}
	}

	for i := range e.Blocks {
		b := &e.Blocks[i]
		if t := tc.rooms[b.Room]; t != nil {
			tc.appendLocked(t, b)
			tc.offerLocked(t, b)
		}
	}

	for i := range e.Updates {
		u := &e.Updates[i]
		if t := tc.rooms[u.Room]; t != nil {
			for c := range t.cursors {
				alreadyQueued := c.update.pending && c.update.epoch == u.Epoch // then the sender will come back to it
				c.update.add(u)

				// RetainedFrom is set when messages have expired. That and sanctions are urgent, so even a delayed cursor is woken.
				if !alreadyQueued || u.RetainedFrom != 0 || u.Moderation != nil {
					c.feed.mark(c)
				}
			}
		}
	}
}

// restored is called after a snapshot has replaced the state. The tails are emptied, because the next blocks may not
// follow on from theirs. Every cursor gets a full update, because the changes are unknown.
func (tc *tailCache) restored() {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	for _, t := range tc.rooms {
		tc.restartLocked(t)
	}
}

// restoredRoom does what restored does, but only for one room of a mirror.
func (tc *tailCache) restoredRoom(name string) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	if t := tc.rooms[name]; t != nil {
		tc.restartLocked(t)
	}
}

func (tc *tailCache) restartLocked(t *tail) {
	tc.resetLocked(t, unknownEpoch)
	for c := range t.cursors {
		c.update.pending = true
		c.update.all = true
		c.update.surviveOnly = false
	}
	t.wakeLocked()
}

// resetLocked empties a tail and sets its epoch.
func (tc *tailCache) resetLocked(t *tail, epoch uint64) {
	tc.bytes -= t.bytes
	t.pace.stop()
	clear(t.blocks)
	t.blocks = t.blocks[:0]
	t.bytes = 0
	t.head = 0
	t.epoch = epoch
}

func (tc *tailCache) appendLocked(t *tail, b *msglog.Block) {
	// A tail's blocks must be consecutive, so it starts anew after a change of epoch or a gap.
	if n := len(t.blocks); b.Epoch != t.epoch || n > 0 && end(&t.blocks[n-1]) != b.First {
		tc.resetLocked(t, b.Epoch)
	}

	t.blocks = append(t.blocks, *b)
	t.bytes += len(b.Records)
	tc.bytes += len(b.Records)
	t.head = max(t.head, end(b)-1)

	// Drop the oldest blocks while a limit is exceeded, but always keep the newest.
	dropped := 0
	for dropped < len(t.blocks)-1 && (len(t.blocks)-dropped > maxTailBlocks || t.bytes > maxTailBytes || tc.bytes > maxTailsBytes) {
		t.bytes -= len(t.blocks[dropped].Records)
		tc.bytes -= len(t.blocks[dropped].Records)
		dropped++
	}
	t.blocks = slices.Delete(t.blocks, 0, dropped)
}

func (t *tail) wakeLocked() {
	t.woken = len(t.cursors)
	for c := range t.cursors {
		c.feed.mark(c)
	}
}

// end returns the seq after a block's last one.
func end(b *msglog.Block) uint64 { return b.First + uint64(b.Count) }

// tailPosition is where a cursor is relative to a tail.
type tailPosition int

const (
	atHead     tailPosition = iota // the cursor is at the head
	inTail                         // the tail has the cursor's next message
	belowTail                      // the cursor's next message is only in the store
	otherEpoch                     // the tail is of another epoch or of none, so check the room itself
)

// read appends the blocks from the cursor's position on, about feedRound bytes. The first block may begin before the
// cursor.
func (tc *tailCache) read(c *cursor, to []msglog.Block) ([]msglog.Block, tailPosition) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	t := tc.rooms[c.room]
	switch {
	case t == nil || t.epoch != c.epoch:
		return to, otherEpoch
	case c.next > t.head || t.pace.hides(c.next):
		t.woken--
		// Dropping blocks means looking at every cursor, so only the last cursor to reach the head does it.
		if t.woken <= 0 && len(t.blocks) > 0 {
			tc.dropPassedLocked(t)
		}
		return to, atHead
	case len(t.blocks) == 0 || c.next < t.blocks[0].First || c.next >= end(&t.blocks[len(t.blocks)-1]):
		return to, belowTail
	}

	bytesLeft := feedRound
	for i := range t.blocks {
		b := &t.blocks[i]
		if end(b) <= c.next {
			continue
		}
		if bytesLeft <= 0 || t.pace.hides(b.First) {
			break
		}
		to = append(to, *b)
		bytesLeft -= len(b.Records)
	}
	return to, inTail
}

// dropPassedLocked removes the blocks that all cursors have passed.
func (tc *tailCache) dropPassedLocked(t *tail) {
	minNext := t.head + 1
	for c := range t.cursors {
		if c.epoch == t.epoch {
			minNext = min(minNext, c.next)
		}
	}

	passed := 0
	for passed < len(t.blocks) && end(&t.blocks[passed]) <= minNext {
		t.bytes -= len(t.blocks[passed].Records)
		tc.bytes -= len(t.blocks[passed].Records)
		passed++
	}
	t.blocks = slices.Delete(t.blocks, 0, passed)
}

// seek sets the position of a cursor, and stores the room's head in the tail.
func (tc *tailCache) seek(c *cursor, epoch, next, head uint64) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	c.epoch, c.next = epoch, next

	t := tc.rooms[c.room]
	if t == nil || epoch == unknownEpoch {
		return
	}
	if t.epoch < epoch { // if the tail's epoch is newer, it is from a block that the cursor will reach
		tc.resetLocked(t, epoch)
	}
	if t.epoch == epoch {
		t.head = max(t.head, head)
	}
}

// advance moves a cursor forward to next.
func (tc *tailCache) advance(c *cursor, next uint64) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	c.next = next
}

// encodeBlock encodes a block for a feed, without the messages before a seq.
func encodeBlock(b *msglog.Block, from uint64) (*rpc.Block, error) {
	m := &rpc.Block{Room: b.Room, Epoch: b.Epoch, First: b.First, Count: b.Count, Records: b.Records, Crc: b.CRC, RetainedFrom: b.RetainedFrom, TimeMs: b.TimeMS}
	if from > b.First {
		_, rest, err := protocol.SplitAtSeq(b.Records, from)
		if err != nil {
			return nil, err
		}
		m.First = from
		m.Count = uint32(end(b) - from)
		m.Records = rest
		m.Crc = protocol.CRC(rest)
	}

	for _, t := range b.Traces {
		if t.GetSeq() >= m.GetFirst() {
			m.Traces = append(m.Traces, t)
		}
	}
	return m, nil
}
