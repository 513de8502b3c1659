// Package backup is the format of a backup file. It is written and read in one pass, in constant memory. Where files are
// kept, and their encryption, is in core/backup/location.
//
//	"barrage backup\n"
//	a frame H   the Header, as JSON
//	frames P    shard (4), then KVs of that shard, compressed with zstd; shards and keys ascend
//	a frame E   empty
//
// A frame is its kind (1), the length of its content (4), a checksum (4), the content, and a checksum (4). Numbers are big
// endian. A checksum is the CRC-32C of all earlier bytes of the file that are not checksums, so frames that are missing or
// out of order are detected too. A KV (key-value entry) is a key and a value, each after its length as a uvarint.
package backup

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"io"
	"time"

	"github.com/klauspost/compress/zstd"
)

// Magic begins every backup that is not encrypted.
const Magic = "barrage backup\n"

const (
	// format rises when older versions would misread the frames after the header.
	format = 1

	kindHeader, kindKVs, kindEnd = 'H', 'P', 'E'

	// frameBytes is the size of KVs at which a frame ends. Compressing it takes less time than a commit.
	frameBytes = 32 << 10
	// maxFrame bounds a frame, also after decompression. The largest stored value has a few MiB.
	maxFrame = 64 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Content says what a backup contains.
type Content string

// The contents.
const (
	All      Content = "all"
	Settings Content = "settings" // everything but rooms, their messages, and events for webhooks
)

// A Header describes a backup.
type Header struct {
	Format      int       `json:"format"`
	Version     string    `json:"version"` // of the node
	Level       uint32    `json:"level"`   // the highest of all shards
	Cluster     string    `json:"cluster"`
	RenewedFrom []string  `json:"renewed_from,omitempty"` // the clusters that it has replaced, the oldest first
	Node        string    `json:"node"`
	Content     Content   `json:"content"`
	Time        time.Time `json:"time"`   // all that was acknowledged before is included
	Shards      []Shard   `json:"shards"` // control first
}

// Shard names the last log entry that a backup has of a shard.
type Shard struct {
	ID    uint32 `json:"id"`
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

// A Writer writes a backup.
type Writer struct {
	to   io.Writer
	zstd *zstd.Encoder
	sum  uint32 // the running checksum of the file

	// kvs collects the KVs of the next frame, which all belong to shard. packed is the buffer for their compressed form,
	// and out has the bytes of the next write.
	shard            uint32
	kvs, packed, out []byte
}

// NewWriter writes the header. It sets h.Format.
func NewWriter(to io.Writer, h Header) (*Writer, error) {
	h.Format = format
	content, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}

	w := &Writer{to: to}
	w.zstd, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false))
	if err != nil {
		return nil, err
	}

	w.out = []byte(Magic)
	w.sum = crc32.Checksum(w.out, castagnoli)
	return w, w.frame(kindHeader, content)
}

// Add writes a KV.
func (w *Writer) Add(shard uint32, key, value []byte) error {
	if shard != w.shard || len(w.kvs) >= frameBytes {
		if err := w.flush(); err != nil {
			return err
		}
	}
	w.shard = shard
	w.kvs = append(binary.AppendUvarint(w.kvs, uint64(len(key))), key...)
	w.kvs = append(binary.AppendUvarint(w.kvs, uint64(len(value))), value...)
	return nil
}

// End writes the end, without which the backup is refused.
func (w *Writer) End() error {
	if err := w.flush(); err != nil {
		return err
	}
	return w.frame(kindEnd, nil)
}

func (w *Writer) flush() error {
	if len(w.kvs) == 0 {
		return nil
	}
	w.packed = w.zstd.EncodeAll(w.kvs, binary.BigEndian.AppendUint32(w.packed[:0], w.shard))
	w.kvs = w.kvs[:0]
	return w.frame(kindKVs, w.packed)
}

// frame writes one frame. It has two parts, each followed by a checksum: the kind with the length, and the content.
func (w *Writer) frame(kind byte, content []byte) error {
	for _, part := range [][]byte{binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(content))), content} {
		w.sum = crc32.Update(w.sum, castagnoli, part)
		w.out = binary.BigEndian.AppendUint32(append(w.out, part...), w.sum)
	}
	_, err := w.to.Write(w.out)
	w.out = w.out[:0]
	return err
}
