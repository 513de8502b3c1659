package room

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"sort"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// keyWindowMS is how long a message key is remembered. When time > record time + keyWindowMS, the key is forgotten,
// and the record may be deleted.
const keyWindowMS = int64(protocol.KeyWindow / 1e6)

// blockBuilder is the block that the current entry appends to. The shard reuses its memory.
type blockBuilder struct {
	first   uint64
	count   uint32
	head    []byte // hashes, in the format of the stored block
	records []byte
	traces  []*rpc.TracedMessage
}

func (m *blockBuilder) size() int { return cap(m.head) + cap(m.records) }

// keyHash identifies a pair of user and message key. It is half of a SHA-256, because a user who could find
// collisions could suppress the messages of other users.
type keyHash [16]byte

func hashKey(scratch, user, id []byte) (keyHash, []byte) {
	scratch = append(scratch[:0], byte(len(user)))
	scratch = append(append(scratch, user...), id...)
	sum := sha256.Sum256(scratch)
	return keyHash(sum[:16]), scratch
}

// append adds a record to the room's current block. mark may be nil. now is the shard's time, which is used for all
// decisions; day is the time that people see.
func (r *room) append(now, day int64, h keyHash, bodyHash uint64, mark *protocol.RecordMark, body []byte) uint64 {
	r.head++
	m := r.entry.block
	m.count++
	before := len(m.records)
	if mark == nil {
		m.records = protocol.AppendRecord(m.records, r.head, day, body)
	} else {
		m.records = protocol.AppendMarkedRecord(m.records, r.head, day, *mark, body)
	}
	size := len(m.records) - before
	m.head = append(m.head, h[:]...)
	m.head = binary.LittleEndian.AppendUint64(m.head, bodyHash)

	r.sizes.push(uint32(size))
	r.bytes += uint64(size)
	r.keys.add(&h, bodyHash)
	r.active = now
	return r.head
}

// beginBlock starts a block for the room.
func (s *Shard) beginBlock(r *room) {
	var m *blockBuilder
	if n := len(s.spare); n > 0 {
		m, s.spare = s.spare[n-1], s.spare[:n-1]
		s.spareBytes -= m.size()
	} else {
		m = &blockBuilder{}
	}
	m.first = r.head + 1
	r.entry.block = m
	s.appended = append(s.appended, r)
}

// closeBlock stores the room's current block.
func (s *Shard) closeBlock(r *room) {
	m := r.entry.block
	b := blockInfo{m.first, s.time, s.day.Of(s.time), m.count, r.entry.retractions != nil}
	from := len(s.deferred.values)
	v := b.appendStart(machine.AppendValue(s.deferred.values))
	s.deferred.values = append(append(v, m.head...), m.records...)
	s.deferred.setBlock(r, m.first, from)

	r.blocks.push(b)
	r.addBlock(b, r.first)
	s.window += b.memory()
	s.effects.Blocks = append(s.effects.Blocks, Block{
		Room: r.name, Epoch: r.epoch, First: m.first, Count: m.count,
		Records: bytes.Clone(m.records), CRC: protocol.CRC(m.records), Traces: m.traces,
	})
	r.entry.count, r.entry.bytes = m.count, uint32(len(m.records))
	if s.spareBytes+m.size() <= maxSpareBytes {
		s.spareBytes += m.size()
		*m = blockBuilder{head: m.head[:0], records: m.records[:0]}
		s.spare = append(s.spare, m)
	}
	r.entry.block = nil
}

// maxSpareBytes bounds the memory that a shard keeps for the next blocks.
const maxSpareBytes = 4 << 20

// blockOf returns the block that contains seq, or nil if seq was just appended. seq must not be cold.
func (r *room) blockOf(seq uint64) *blockInfo {
	n := r.blocks.len()
	if n == 0 {
		return nil
	}
	// Every block has at least one record, so seq is in block i or in an earlier one. In a quiet room every block has
	// exactly one, and no search is needed.
	i := int(min(seq-min(seq, r.blocks.at(0).first), uint64(n-1)))
	if r.blocks.at(i).first > seq {
		i = sort.Search(i, func(i int) bool { return r.blocks.at(i).last() >= seq })
	}
	if r.blocks.at(i).last() < seq {
		return nil
	}
	return r.blocks.at(i)
}

// timeOf returns when seq was committed. It must not be cold.
func (r *room) timeOf(seq uint64, now int64) int64 {
	if b := r.blockOf(seq); b != nil {
		return b.time
	}
	return now
}

// dayOf is timeOf as the time of day that people see. today is that time for now.
func (r *room) dayOf(seq uint64, today int64) int64 {
	if b := r.blockOf(seq); b != nil {
		return b.day
	}
	return today
}

// lookup finds the publish with a key that has not expired.
func (r *room) lookup(h keyHash, now int64) (seq, body uint64, ok bool) {
	if seq, body, ok = r.keys.find(&h); !ok {
		return 0, 0, false
	}
	return seq, body, now <= r.timeOf(seq, now)+keyWindowMS
}
