package machine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// A NewerError means that data is intact, but that only a newer version can read it.
type NewerError string

func (e NewerError) Error() string { return string(e) }

// ExitCode returns the exit status of every command that finds such data.
func (NewerError) ExitCode() int { return 4 }

// IsNewer reports whether err wraps a NewerError.
func IsNewer(err error) bool { return errors.As(err, new(NewerError)) }

// Errors of Apply and Load, to be tested with errors.Is.
var (
	// ErrNewer: this version does not support the schema of the entry, or the level of the state.
	ErrNewer error = NewerError("log entry of a newer schema: start a newer version")
	// ErrCorrupt: the bytes differ from those that were written.
	ErrCorrupt = errors.New("corrupt: wrong checksum or structure")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A log entry is one format byte, the CRC-32C of the content in little endian, and the content.
const (
	entryFormat = 1
	entryHead   = 1 + 4
)

// BeginEntry begins an entry at the end of dst. Append its content, and then call EndEntry.
func BeginEntry(dst []byte) []byte { return append(dst, entryFormat, 0, 0, 0, 0) }

// EndEntry sets the checksum of the entry that begins at start.
func EndEntry(dst []byte, start int) []byte {
	binary.LittleEndian.PutUint32(dst[start+1:], crc32.Checksum(dst[start+entryHead:], castagnoli))
	return dst
}

// OpenEntry verifies an entry and returns its content.
func OpenEntry(entry []byte) ([]byte, error) {
	switch {
	case len(entry) == 0:
		return nil, fmt.Errorf("empty entry: %w", ErrCorrupt)
	case entry[0] != entryFormat:
		return nil, fmt.Errorf("entry format %d: %w", entry[0], ErrNewer)
	case len(entry) < entryHead:
		return nil, fmt.Errorf("entry of %d bytes: %w", len(entry), ErrCorrupt)
	case binary.LittleEndian.Uint32(entry[1:]) != crc32.Checksum(entry[entryHead:], castagnoli):
		return nil, fmt.Errorf("entry checksum: %w", ErrCorrupt)
	}
	return entry[entryHead:], nil
}

const checksumBytes = 4

// BeginValue begins a stored value. It overwrites dst and reuses its memory. Append the content, and then call
// EndValue.
func BeginValue(dst []byte) []byte { return AppendValue(dst[:0]) }

// AppendValue is BeginValue for a value that begins at the end of dst.
func AppendValue(dst []byte) []byte { return append(dst, 0, 0, 0, 0) }

// EndValue puts the CRC-32C of key and content before the content. So OpenValue detects a value with the wrong key,
// as well as a damaged one.
func EndValue(key, value []byte) []byte {
	binary.LittleEndian.PutUint32(value, sum(key, value[checksumBytes:]))
	return value
}

// OpenValue verifies a stored value and returns its content.
func OpenValue(key, value []byte) ([]byte, error) {
	if len(value) < checksumBytes || binary.LittleEndian.Uint32(value) != sum(key, value[checksumBytes:]) {
		return nil, fmt.Errorf("stored record %q: %w", key, ErrCorrupt)
	}
	return value[checksumBytes:], nil
}

func sum(key, content []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, content)
}

// PrefixEnd returns the first key after all keys with a prefix. The prefix must have a byte other than 0xff.
// For example, both "ab" and "ab\xff" give "ac".
func PrefixEnd(prefix []byte) []byte {
	hi := append([]byte(nil), prefix...)
	for i := len(hi) - 1; ; i-- {
		hi[i]++
		if hi[i] != 0 {
			return hi[:i+1]
		}
	}
}
