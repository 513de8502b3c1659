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

// blockInfo describes a stored block: the records that one entry has appended.
type blockInfo struct {
	first uint64
	time  int64 // shard's time
	day   int64 // time of day, as the records show it
	count uint32
}

func (b blockInfo) last() uint64 { return b.first + uint64(b.count) - 1 }

// The format of a stored block, within a checksummed value: first and time (8 bytes each), count (4), for each record
// the hashes of its key and body (24), and then the records.
const (
	blockHead   = 8 + 8 + 4
	blockRecord = 16 + 8
)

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
	r.entry.retracts = r.entry.retracts || mark != nil && mark.Retracts != 0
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
	from := len(s.deferred.values)
	v := machine.AppendValue(s.deferred.values)
	v = binary.LittleEndian.AppendUint64(v, m.first)
	v = binary.LittleEndian.AppendUint64(v, uint64(s.time))
	v = binary.LittleEndian.AppendUint32(v, m.count)
	s.deferred.values = append(append(v, m.head...), m.records...)
	s.deferred.setBlock(r, m.first, from)

	r.blocks.push(blockInfo{m.first, s.time, s.day.Of(s.time), m.count})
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

// blockOf returns the stored block that contains seq, or nil if seq was just appended.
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

// timeOf returns when seq was committed. It must be in a stored block or just appended.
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

// trim advances first as far as the retention requires. Readers no longer get the messages from then on; sweep
// deletes the records.
func (s *Shard) trim(r *room) {
	p, now := r.policy, s.time
	n := 0 // number of records to trim
	if held := r.sizes.len(); held > int(p.RetainMessages) {
		n = held - int(p.RetainMessages)
	}
	for i := range n {
		r.bytes -= uint64(*r.sizes.at(i))
	}
	for ; r.bytes > p.RetainBytes; n++ {
		r.bytes -= uint64(*r.sizes.at(n))
	}
	oldest := now - int64(p.RetainAgeMs)
	for n < r.sizes.len() && r.timeOf(r.first+uint64(n), now) < oldest {
		i := sort.Search(r.blocks.len(), func(i int) bool { return r.blocks.at(i).time >= oldest })
		keep := r.head + 1
		if i < r.blocks.len() {
			keep = r.blocks.at(i).first
		}
		for ; r.first+uint64(n) < keep; n++ {
			r.bytes -= uint64(*r.sizes.at(n))
		}
	}
	if n > 0 {
		r.sizes.pop(n)
		r.first += uint64(n)
		if s.Level() >= rpc.LevelTrimmed {
			r.trimmedDay = r.dayOf(r.first-1, s.day.Of(now))
		}
	}
}

// sweep forgets expired keys and deletes unneeded blocks, together at most budget blocks. It returns the rest of the
// budget.
func (s *Shard) sweep(r *room, budget int) int {
	for budget > 0 && r.keys.len() > 0 {
		block := r.blockOf(r.keys.first)
		if s.time <= block.time+keyWindowMS {
			break
		}
		r.keys.forget(int(block.last() + 1 - r.keys.first))
		budget--
	}
	for budget > 0 && r.blocks.len() > 0 {
		block := r.blocks.at(0)
		if block.last() >= r.needed() {
			break
		}
		s.deferred.deleteBlock(r, block.first)
		r.forgetRetractions(s.batch, *block)
		r.blocks.pop(1)
		budget--
	}
	return budget
}
