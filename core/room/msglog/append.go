package msglog

import (
	"bytes"
	"encoding/binary"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Block contains consecutive messages that were appended to one room. They are encoded as field 15 of barrage.v1.Batch,
// repeated.
type Block struct {
	Room    string
	Epoch   uint64
	First   uint64
	Count   uint32
	Records []byte               // shared, never changed
	CRC     uint32               // CRC-32C of Records
	Traces  []*rpc.TracedMessage // only of traced messages; shared, never changed

	TimeMS       int64  // the shard's time of the entry
	RetainedFrom uint64 // oldest seq in the history after the entry; 0: unknown
}

// A blockBuilder collects the messages that the Raft entry being applied adds to one room. The shard reuses builders.
type blockBuilder struct {
	first   uint64
	count   uint32
	hashes  []byte // the hashes of each message's key and body, in the format of the stored block
	records []byte
	traces  []*rpc.TracedMessage
}

func (m *blockBuilder) size() int { return cap(m.hashes) + cap(m.records) }

// Append adds a message to the room's open block, and returns its seq. The caller must have called CheckSpace.
// keyHash and bodyHash are the hashes of the idempotency key and of the body as the client sent it. They are kept to
// recognise retries. mark contains the moderation fields, and is nil for a plain message.
func (l *Log) Append(keyHash KeyHash, bodyHash uint64, mark *protocol.RecordMark, body []byte) uint64 {
	if l.entry.block == nil {
		l.beginBlock()
	}

	// Records carry the wall-clock time, which users see. Expiry uses tx.Time, the shard's clock, which never goes back.
	wallMS := l.tx.WallTimeMS()
	l.head++
	builder := l.entry.block
	builder.count++

	before := len(builder.records)
	if mark == nil {
		builder.records = protocol.AppendRecord(builder.records, l.head, wallMS, body)
	} else {
		builder.records = protocol.AppendMarkedRecord(builder.records, l.head, wallMS, *mark, body)
	}
	size := len(builder.records) - before
	builder.hashes = append(builder.hashes, keyHash[:]...)
	builder.hashes = binary.LittleEndian.AppendUint64(builder.hashes, bodyHash)

	l.sizes.Push(uint32(size))
	l.bytes += uint64(size)
	l.keys.add(&keyHash, bodyHash)
	l.Active = l.tx.Time
	return l.head
}

// beginBlock starts a block for the room.
func (l *Log) beginBlock() {
	var builder *blockBuilder
	if n := len(l.set.spare); n > 0 {
		builder = l.set.spare[n-1]
		l.set.spare = l.set.spare[:n-1]
		l.set.spareBytes -= builder.size()
	} else {
		builder = &blockBuilder{}
	}

	builder.first = l.head + 1
	l.entry.block = builder
	// Remember where the room's block will be in the result of CloseBlocks.
	l.entry.position = int32(len(l.set.appended))
	l.set.appended = append(l.set.appended, l)
}

// closeBlock queues the room's open block for storage, adds it to the log's index, and returns a copy for delivery.
func (l *Log) closeBlock() Block {
	builder := l.entry.block
	b := blockInfo{first: builder.first, time: l.tx.Time, wallMS: l.tx.WallTimeMS(), count: builder.count, retracts: l.entry.retractions != nil}
	// Encode the block straight into the buffer of deferred writes.
	valueStart := len(l.set.deferred.values)
	buffer := b.appendStart(machine.AppendValue(l.set.deferred.values))
	l.set.deferred.values = append(append(buffer, builder.hashes...), builder.records...)
	l.set.deferred.setBlock(l, builder.first, valueStart)

	l.blocks.Push(b)
	l.addBlock(b, l.first)
	l.set.windowBytes += b.memory()

	closed := Block{
		Room:    l.name,
		Epoch:   l.epoch,
		First:   builder.first,
		Count:   builder.count,
		Records: bytes.Clone(builder.records),
		CRC:     protocol.CRC(builder.records),
		Traces:  builder.traces,
		TimeMS:  l.tx.Time,
	}
	l.entry.count = builder.count
	l.entry.bytes = uint32(len(builder.records))

	// Keep the builder's memory for a later block.
	if l.set.spareBytes+builder.size() <= maxSpareBytes {
		l.set.spareBytes += builder.size()
		*builder = blockBuilder{hashes: builder.hashes[:0], records: builder.records[:0]}
		l.set.spare = append(l.set.spare, builder)
	}
	l.entry.block = nil
	return closed
}

// maxSpareBytes bounds the memory that a shard keeps for the next blocks.
const maxSpareBytes = 4 << 20

// MarkMasked records that the body of the newest message is not the one that was sent.
func (l *Log) MarkMasked() { l.keys.masked.Push(l.head) }

// AddTrace adds a trace context to the open block. It is not stored.
func (l *Log) AddTrace(t *rpc.TracedMessage) { l.entry.block.traces = append(l.entry.block.traces, t) }

// Appended returns how many messages and bytes the current Raft entry has added, and whether any message is a retraction.
// Call it after CloseBlocks. count is 0 if the entry has added nothing to this room.
func (l *Log) Appended() (count, size uint32, retracts bool) {
	return l.entry.count, l.entry.bytes, l.entry.retractions != nil
}

// ClosedBlock finds the log's block in the result of CloseBlocks. It returns nil if there is none.
func (l *Log) ClosedBlock(blocks []Block) *Block {
	if l.entry.count == 0 {
		return nil
	}
	return &blocks[l.entry.position]
}
