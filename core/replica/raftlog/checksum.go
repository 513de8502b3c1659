package raftlog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
)

const (
	checksumSchema = 1
	checksumLen    = 1 + 4
)

// encodeChecksum returns the checksum of a log record, over all fields that identify it. The leader stores it in
// Log.Extensions, and it is copied with the record to every node. It is verified whenever the record is stored, read
// or applied. raft-wal itself checks only the tail, and only when it opens the log.
func encodeChecksum(l *raft.Log) []byte {
	return binary.BigEndian.AppendUint32([]byte{checksumSchema}, checksum(l))
}

func checksum(l *raft.Log) uint32 {
	var headerBuf [17]byte
	binary.BigEndian.PutUint64(headerBuf[0:], l.Index)
	binary.BigEndian.PutUint64(headerBuf[8:], l.Term)
	headerBuf[16] = byte(l.Type)
	return crc32.Update(crc32.Update(0, integrity.Castagnoli, headerBuf[:]), integrity.Castagnoli, l.Data)
}

// Verify checks the checksum of a record.
func Verify(l *raft.Log) error {
	stored := l.Extensions
	switch {
	case len(stored) > 0 && stored[0] > checksumSchema:
		return fmt.Errorf("log record %d: %w", l.Index, integrity.ErrNewerSchema)
	case len(stored) != checksumLen || stored[0] != checksumSchema || binary.BigEndian.Uint32(stored[1:]) != checksum(l):
		return fmt.Errorf("log record %d: %w", l.Index, integrity.ErrCorrupt)
	}
	return nil
}
