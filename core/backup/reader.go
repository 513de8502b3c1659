package backup

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The sizes of a frame's fields.
const (
	kindBytes     = 1
	lengthBytes   = 4
	checksumBytes = 4
	shardIDBytes  = 4
)

// Damage says where a backup is not as it was written. In an encrypted file, the places are those after decryption.
type Damage struct {
	From, To int64 // the first and the last byte that may be wrong
	What     string
}

func (d *Damage) Error() string {
	return fmt.Sprintf("bytes %d to %d: %s; for a damaged file, use another copy or an older backup", d.From, d.To, d.What)
}

// A Reader reads and checks a backup.
type Reader struct {
	Header Header

	from               io.Reader
	zstd               *zstd.Decoder
	sum                uint32
	readStart, readEnd int64 // the file offsets of the last read

	kind         byte // of the frame that was read last
	content, kvs []byte
}

// NewReader reads the header, and nothing after it.
func NewReader(from io.Reader) (*Reader, error) {
	r := &Reader{from: from, sum: crc32.Checksum([]byte(Magic), castagnoli)}
	err := r.read(len(Magic))
	damage, isDamaged := errors.AsType[*Damage](err)
	tooShort := isDamaged && damage.To < int64(len(Magic))
	wrongMagic := err == nil && string(r.content) != Magic
	if tooShort || wrongMagic {
		return nil, r.damage("this does not begin like a backup of Barrage: unpack or decode it if you have packed it")
	}
	if err == nil {
		err = r.next()
	}
	if err != nil {
		return nil, err
	}

	h := &r.Header
	err = json.Unmarshal(r.content, h)
	validShards := len(h.Shards) >= 2 && h.Shards[0].ID == 0 // control, and at least one room shard
	validContent := h.Content == All || h.Content == Settings
	switch {
	case h.Format > format || h.Level > rpc.Level:
		return nil, machine.NewerError(fmt.Sprintf(
			"this backup has format %d and level %d, and this program reads up to format %d and level %d: use version %q, which wrote it, or a newer one",
			h.Format, h.Level, format, rpc.Level, h.Version))
	case err != nil || r.kind != kindHeader || !validShards || !validContent:
		return nil, r.damage("the header is invalid")
	}

	r.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxFrame))
	return r, err
}

// Each visits the KVs of a shard, and skips any unread shards before it. Shards must be read in the order of the header.
// Reading the last shard also checks the end of the file. The slices are valid only during the call of visit.
func (r *Reader) Each(shard uint32, visit func(key, value []byte) error) error {
	for r.kind != kindEnd {
		if r.kind == kindKVs {
			switch id := binary.BigEndian.Uint32(r.content); {
			case id > r.Header.Shards[len(r.Header.Shards)-1].ID:
				return r.damage("the header does not name this shard")
			case id > shard:
				return nil
			case id == shard:
				if err := r.eachKV(visit); err != nil {
					return err
				}
			}
		}
		if err := r.next(); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) eachKV(visit func(key, value []byte) error) (err error) {
	if r.kvs, err = r.zstd.DecodeAll(r.content[shardIDBytes:], r.kvs[:0]); err != nil {
		return r.damage(err.Error())
	}
	for rest := r.kvs; len(rest) > 0; {
		// ConsumeBytes returns a negative size for invalid input.
		key, keySize := protowire.ConsumeBytes(rest)
		value, valueSize := protowire.ConsumeBytes(rest[max(keySize, 0):])
		if len(key) == 0 || valueSize < 0 {
			return r.damage("a record is invalid")
		}
		if err := visit(key, value); err != nil {
			return err
		}
		rest = rest[keySize+valueSize:]
	}
	return nil
}

// next reads a frame.
func (r *Reader) next() error {
	if err := r.readChecked(kindBytes + lengthBytes); err != nil {
		return err
	}
	kind := r.content[0]
	size := binary.BigEndian.Uint32(r.content[kindBytes:])

	isFirstHeader := kind == kindHeader && r.kind == 0
	hasKVs := kind == kindKVs && size > shardIDBytes
	valid := isFirstHeader || hasKVs || kind == kindEnd
	if !valid || size > maxFrame {
		return r.damage("a frame is invalid")
	}
	if err := r.readChecked(int(size)); err != nil {
		return err
	}

	if kind == kindEnd {
		switch n, err := io.ReadFull(r.from, make([]byte, 1)); {
		case n > 0:
			return &Damage{r.readEnd, r.readEnd, "the file goes on after the end of the backup"}
		case !errors.Is(err, io.EOF):
			return err
		}
	}
	r.kind = kind
	return nil
}

// readChecked reads size bytes into r.content, and verifies the checksum that follows them.
func (r *Reader) readChecked(size int) error {
	if err := r.read(size + checksumBytes); err != nil {
		return err
	}
	r.sum = crc32.Update(r.sum, castagnoli, r.content[:size])
	if r.sum != binary.BigEndian.Uint32(r.content[size:]) {
		return r.damage("the backup is damaged")
	}
	r.content = r.content[:size]
	return nil
}

func (r *Reader) read(size int) error {
	r.content = slices.Grow(r.content[:0], size)[:size]
	n, err := io.ReadFull(r.from, r.content)
	r.readStart = r.readEnd
	r.readEnd += int64(size)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return r.damage(fmt.Sprintf("the backup is incomplete: it ends after %d bytes", r.readStart+int64(n)))
	}
	return err
}

func (r *Reader) damage(what string) error { return &Damage{r.readStart, r.readEnd - 1, what} }
