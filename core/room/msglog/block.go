package msglog

import (
	"encoding/binary"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
)

// The format of a stored block, within a checksummed value: first and time (8 bytes each), count (4), for each record
// the hashes of its key and body (24), and then the records.
const (
	blockHeaderSize = 8 + 8 + 4
	blockRecord     = 16 + 8
)

// blockInfo describes a stored block: the records that one entry has appended.
type blockInfo struct {
	first    uint64
	time     int64 // shard's time
	wallMS   int64 // wall-clock time, as the records show it
	count    uint32
	retracts bool // whether a record is a retraction; parseBlock does not set it
}

func (b blockInfo) last() uint64 { return b.first + uint64(b.count) - 1 }

// appendStart appends the first blockHeaderSize bytes of the stored block.
func (b blockInfo) appendStart(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, b.first)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(b.time))
	return binary.LittleEndian.AppendUint32(dst, b.count)
}

// sizedBlock is what retention must know about a block.
type sizedBlock struct {
	blockInfo
	sizes []uint32 // of its records
}

// describe sets s from a stored block, and reuses its sizes.
func (s *sizedBlock) describe(b block) error {
	s.blockInfo = b.blockInfo
	s.sizes = s.sizes[:0]
	return b.eachRecord(func(_ uint64, mark protocol.RecordMark, record []byte) {
		s.sizes = append(s.sizes, uint32(len(record)))
		s.retracts = s.retracts || mark.Retracts != 0
	})
}

// block is a decoded block.
type block struct {
	blockInfo
	head    []byte // the hashes of each record's key and body
	records []byte
}

// openBlock verifies and decodes a stored block.
func openBlock(key, value []byte) (block, error) {
	content, err := machine.OpenValue(key, value)
	if err != nil {
		return block{}, err
	}
	b, ok := parseBlock(content)
	if !ok || len(key) < 8 || b.first != binary.BigEndian.Uint64(key[len(key)-8:]) {
		return block{}, fmt.Errorf("stored block %q: %w", key, machine.ErrCorrupt)
	}
	return b, nil
}

func parseBlock(v []byte) (block, bool) {
	if len(v) < blockHeaderSize {
		return block{}, false
	}

	b := block{blockInfo: blockInfo{
		first: binary.LittleEndian.Uint64(v),
		time:  int64(binary.LittleEndian.Uint64(v[8:])),
		count: binary.LittleEndian.Uint32(v[16:]),
	}}

	v = v[blockHeaderSize:]
	hashBytes := uint64(b.count) * blockRecord
	if b.count == 0 || hashBytes > uint64(len(v)) {
		return block{}, false
	}
	b.head, b.records = v[:hashBytes], v[hashBytes:]
	b.wallMS = protocol.RecordTime(b.records)
	return b, true
}

// eachRecord visits the records. The error is ErrCorrupt if they are not those that the block announces.
func (b *block) eachRecord(visit func(seq uint64, mark protocol.RecordMark, record []byte)) error {
	rest := b.records
	for i := range uint64(b.count) {
		record, message, after, whole := protocol.NextRecord(rest)
		mark, ok := protocol.RecordMarkOf(message)
		if !whole || !ok {
			return fmt.Errorf("stored message %d: %w", b.first+i, machine.ErrCorrupt)
		}
		visit(b.first+i, mark, record)
		rest = after
	}
	return nil
}

// hashes returns the hashes of the key and the body of the block's record i.
func (b *block) hashes(i uint32) (KeyHash, uint64) {
	h := b.head[int(i)*blockRecord:]
	return KeyHash(h[:16]), binary.LittleEndian.Uint64(h[16:])
}

// maskedText returns the text of a record, and whether a filter has changed its body. sentHash is the hash of the
// body that the client sent.
func maskedText(record []byte, sentHash uint64) (text []byte, masked bool) {
	body, text := protocol.RecordBody(record)
	return text, protocol.BodyHash(body) != sentHash
}
