package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/hashicorp/raft-wal/segment"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
)

// raft-wal takes the first bytes that it cannot read in its last file for the end of the log, even if thousands of
// entries follow. So that file is checked here first. It is a header and then frames, each aligned to 8 bytes. Every
// write ends with a commit frame that has its CRC-32C, and is synced before the next one begins.
const (
	fileHeaderLen  = 32
	frameHeaderLen = 8
	// maxTailSearch bounds the offsets that hasLaterWrite tries.
	maxTailSearch = 4096
)

// tailCheck tells damage in a log's last file from a write that a crash has torn.
type tailCheck struct {
	synced         uint64             // an entry that is known to have been on the disk; 0: none is
	salvage        bool               // keep what precedes the damage, in a copy of the log
	beforeTruncate func(string) error // called with the reason, before unreadable bytes are removed
}

// run checks a file whose first entry has the index base, and removes a torn end. A torn end looks the same as damage
// in the last write, so the removed entries may have been confirmed to a leader.
func (c tailCheck) run(path string, base uint64) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	// Skip the complete writes.
	validEnd := 0
	nextIndex := base
	for {
		after, entries, ok := parseWrite(content, validEnd)
		if !ok {
			break
		}
		validEnd = after
		nextIndex += entries
	}

	// The file is preallocated, so zeros at its end are normal.
	unreadableBytes := len(bytes.TrimRight(content[validEnd:], "\x00"))
	if unreadableBytes == 0 {
		return nil
	}

	// Only a write that was never synced can be torn. Anything else is damage.
	why := fmt.Sprintf("%s cannot be read from entry %d on", path, nextIndex)
	switch {
	case c.salvage: // a salvage accepts damage, and keeps what precedes it
	case c.synced >= nextIndex:
		return fmt.Errorf("%s, but entry %d was on the disk: %w", why, c.synced, integrity.ErrCorrupt)
	case hasLaterWrite(content[:min(len(content), validEnd+unreadableBytes+frameHeaderLen)], validEnd):
		return fmt.Errorf("%s, but later entries are complete: %w", why, integrity.ErrCorrupt)
	}
	if err := c.beforeTruncate(why); err != nil {
		return err
	}

	// raft-wal would leave the bytes, and the next start would find them behind newer entries.
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(make([]byte, unreadableBytes), int64(validEnd))
	return errors.Join(err, f.Sync(), f.Close())
}

// parseWrite checks the write that begins at from. It returns where the next one begins, and its number of entries.
func parseWrite(b []byte, from int) (end int, entries uint64, ok bool) {
	for at := max(from, fileHeaderLen); at+frameHeaderLen <= len(b); {
		value := binary.LittleEndian.Uint32(b[at+4:]) // a length, or the checksum
		switch binary.LittleEndian.Uint32(b[at:]) {
		case uint32(segment.FrameCommit):
			return at + frameHeaderLen, entries, at > from && value == crc32.Checksum(b[from:at], integrity.Castagnoli)
		case uint32(segment.FrameEntry):
			entries++
		case uint32(segment.FrameIndex):
		default:
			return 0, 0, false
		}

		paddedLen := (int(value) + frameHeaderLen - 1) &^ (frameHeaderLen - 1)
		at += frameHeaderLen + paddedLen
	}
	return 0, 0, false
}

// hasLaterWrite reports whether a complete write follows the unreadable write at from. If so, the unreadable write
// had been synced, and was damaged afterwards.
func hasLaterWrite(b []byte, from int) bool {
	for at, tried := from+frameHeaderLen, 0; at+frameHeaderLen <= len(b) && tried < maxTailSearch; at += frameHeaderLen {
		if binary.LittleEndian.Uint32(b[at:]) != uint32(segment.FrameEntry) {
			continue
		}
		if _, _, ok := parseWrite(b, at); ok {
			return true
		}
		tried++
	}
	return false
}
