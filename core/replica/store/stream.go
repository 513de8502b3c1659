package store

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/internal/integrity"
)

// A snapshot stream carries one shard's key space between two nodes:
//
//	magic "brgsnap" schema (1) shard (4) marker (8) applied (8) term (8) crc (4)
//	length (4, > 0) crc (4) KVs…              a chunk, repeated
//	0 (4) KVs (8) bytes (8) crc (4)           the end
//
// A KV (key-value entry) is a key and a value, each with its length as a uvarint. Every part has a CRC-32C, and the end contains the
// total sizes. So every truncation or damage is detected.
const (
	streamMagic  = "brgsnap"
	streamSchema = 1
	headerLen    = len(streamMagic) + 1 + 4 + 8 + 8 + 8 + 4
	endLen       = 8 + 8 + 4
)

const (
	// snapshotChunk is the target size of a chunk in a snapshot stream, in bytes.
	snapshotChunk = 256 << 10
	// maxSnapshotChunk is the largest chunk that is accepted, in bytes.
	maxSnapshotChunk = 64 << 20
)

// StreamHeader describes the content of a stream. Raft identifies the snapshot by the index Marker. The state may be
// newer: it contains all entries up to Applied.
type StreamHeader struct {
	Shard                 uint32
	Marker, Applied, Term uint64
}

func (h StreamHeader) append(dst []byte) []byte {
	start := len(dst)
	dst = append(append(dst, streamMagic...), streamSchema)
	dst = binary.BigEndian.AppendUint32(dst, h.Shard)
	dst = binary.BigEndian.AppendUint64(dst, h.Marker)
	dst = binary.BigEndian.AppendUint64(dst, h.Applied)
	dst = binary.BigEndian.AppendUint64(dst, h.Term)
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[start:], integrity.Castagnoli))
}

// ReadStreamHeader reads the start of a stream.
func ReadStreamHeader(src io.Reader) (StreamHeader, error) {
	var headerBuf [headerLen]byte
	if _, err := io.ReadFull(src, headerBuf[:]); err != nil {
		return StreamHeader{}, readError(err)
	}
	return parseStreamHeader(headerBuf[:])
}

func parseStreamHeader(b []byte) (h StreamHeader, err error) {
	if len(b) < headerLen || string(b[:len(streamMagic)]) != streamMagic {
		return h, fmt.Errorf("snapshot header: %w", integrity.ErrCorrupt)
	}
	if schema := b[len(streamMagic)]; schema > streamSchema {
		return h, fmt.Errorf("the snapshot has schema %d, this version supports up to %d: %w; upgrade this node", schema, streamSchema, integrity.ErrNewerSchema)
	}
	checksumAt := headerLen - 4
	if binary.BigEndian.Uint32(b[checksumAt:]) != crc32.Checksum(b[:checksumAt], integrity.Castagnoli) {
		return h, fmt.Errorf("snapshot header: %w", integrity.ErrCorrupt)
	}

	b = b[len(streamMagic)+1:]
	h.Shard = binary.BigEndian.Uint32(b)
	h.Marker = binary.BigEndian.Uint64(b[4:])
	h.Applied = binary.BigEndian.Uint64(b[12:])
	h.Term = binary.BigEndian.Uint64(b[20:])
	return h, nil
}

// WriteStream writes all of r. For the same reader, it writes the same bytes again.
func WriteStream(w io.Writer, h StreamHeader, r machine.Reader) (n int64, err error) {
	out := &counter{w: w}
	if _, err := out.Write(h.append(nil)); err != nil {
		return out.n, err
	}

	var kvs, bytes uint64
	// The first 8 bytes are for the chunk's length and checksum.
	chunk := make([]byte, 8, snapshotChunk+4096)
	flush := func() error {
		if len(chunk) == 8 {
			return nil
		}
		binary.BigEndian.PutUint32(chunk, uint32(len(chunk)-8))
		binary.BigEndian.PutUint32(chunk[4:], crc32.Checksum(chunk[8:], integrity.Castagnoli))
		bytes += uint64(len(chunk) - 8)
		_, err := out.Write(chunk)
		chunk = chunk[:8]
		return err
	}

	var writeErr error
	err = r.Scan(nil, nil, false /* reverse */, func(key, value []byte) bool {
		chunk = append(binary.AppendUvarint(chunk, uint64(len(key))), key...)
		chunk = append(binary.AppendUvarint(chunk, uint64(len(value))), value...)
		kvs++
		if len(chunk) >= snapshotChunk {
			writeErr = flush()
		}
		return writeErr == nil
	})
	if err = errors.Join(err, writeErr); err != nil {
		return out.n, err
	}
	if err := flush(); err != nil {
		return out.n, err
	}

	// A length of 0 marks the end. The totals follow it.
	end := binary.BigEndian.AppendUint32(nil, 0)
	end = binary.BigEndian.AppendUint64(end, kvs)
	end = binary.BigEndian.AppendUint64(end, bytes)
	end = binary.BigEndian.AppendUint32(end, crc32.Checksum(end[4:], integrity.Castagnoli))
	_, err = out.Write(end)
	return out.n, err
}

// ReadStream reads a stream after its header, and calls set for every KV. It returns nil only if the stream is
// complete and undamaged.
func ReadStream(src io.Reader, set func(key, value []byte) error) error {
	r := bufio.NewReaderSize(src, 64<<10)
	var kvs, bytes uint64
	var chunk []byte

	for {
		var headerBuf [8]byte
		if _, err := io.ReadFull(r, headerBuf[:4]); err != nil {
			return readError(err)
		}
		chunkLen := binary.BigEndian.Uint32(headerBuf[:])
		if chunkLen == 0 {
			break
		}
		if chunkLen > maxSnapshotChunk {
			return fmt.Errorf("snapshot chunk of %d bytes: %w", chunkLen, integrity.ErrCorrupt)
		}
		if _, err := io.ReadFull(r, headerBuf[4:]); err != nil {
			return readError(err)
		}

		if uint32(cap(chunk)) < chunkLen {
			chunk = make([]byte, chunkLen)
		}
		chunk = chunk[:chunkLen]
		if _, err := io.ReadFull(r, chunk); err != nil {
			return readError(err)
		}
		if crc32.Checksum(chunk, integrity.Castagnoli) != binary.BigEndian.Uint32(headerBuf[4:]) {
			return fmt.Errorf("snapshot chunk: %w", integrity.ErrCorrupt)
		}

		bytes += uint64(chunkLen)
		for rest := chunk; len(rest) > 0; kvs++ {
			var key, value []byte
			var hasKey, hasValue bool
			key, rest, hasKey = parseBytes(rest)
			value, rest, hasValue = parseBytes(rest)
			if !hasKey || !hasValue {
				return fmt.Errorf("snapshot pair: %w", integrity.ErrCorrupt)
			}
			if err := set(key, value); err != nil {
				return err
			}
		}
	}

	var end [endLen]byte
	if _, err := io.ReadFull(r, end[:]); err != nil {
		return readError(err)
	}
	intact := crc32.Checksum(end[:16], integrity.Castagnoli) == binary.BigEndian.Uint32(end[16:])
	totalsMatch := binary.BigEndian.Uint64(end[:]) == kvs && binary.BigEndian.Uint64(end[8:]) == bytes
	if !intact || !totalsMatch {
		return fmt.Errorf("snapshot end: %w", integrity.ErrCorrupt)
	}
	if _, err := r.ReadByte(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("extra bytes after the snapshot's end: %w", integrity.ErrCorrupt)
	}
	return nil
}

func readError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the snapshot is truncated: %w", integrity.ErrCorrupt)
	}
	return fmt.Errorf("read snapshot: %w", err)
}

func parseBytes(b []byte) (headerBuf, rest []byte, ok bool) {
	n, k := binary.Uvarint(b)
	if k <= 0 || n > uint64(len(b)-k) {
		return nil, nil, false
	}
	return b[k : k+int(n)], b[k+int(n):], true
}

type counter struct {
	w io.Writer
	n int64
}

func (c *counter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}
