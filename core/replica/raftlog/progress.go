package raftlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
)

const (
	// ProgressFile is the name of the file that records how far a log has come.
	ProgressFile   = "progress"
	progressSchema = 1
)

// progress is a second record of how far a shard has come, outside of the log. With it, a log that has lost its end
// does not pass for a shorter one, and a node can apply committed entries without a leader.
//
// It is written after the log, and not synced. So it is exact after a crash of the process, and a lower bound after a
// loss of power. Releases before level 3 leave the file alone, which also makes it a lower bound.
type progress struct {
	f *os.File

	mu     sync.Mutex // guards the fields below
	record progressRecord
	buf    []byte
}

// progressRecord is the content of the file. It is followed by a CRC-32C.
type progressRecord struct {
	Schema  uint8
	File    fileID  // of the progress file itself; a copy has another one
	Synced  EntryID // the last entry that was on the disk
	Applied uint64  // the last entry that was applied, and so is committed
	Term    uint64  // Raft's current term
}

// An EntryID identifies a log entry.
type EntryID struct{ Term, Index uint64 }

// openProgress opens or creates the file. suspicion is the reason why the log may have lost entries that the file does not
// know of, or "".
func openProgress(path string) (_ *progress, suspicion string, err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, "", err
	}

	p := &progress{f: f}
	size := binary.Size(p.record)
	b, err := io.ReadAll(io.LimitReader(f, int64(size+crc32.Size)))
	id, idErr := identify(f)
	if err := errors.Join(err, idErr); err != nil {
		return nil, "", errors.Join(err, f.Close())
	}

	switch {
	case len(b) == 0: // the file is new
	case len(b) != size+crc32.Size,
		b[0] != progressSchema,
		binary.BigEndian.Uint32(b[size:]) != crc32.Checksum(b[:size], integrity.Castagnoli):
		suspicion = path + " cannot be read"
	default:
		_, _ = binary.Decode(b, binary.BigEndian, &p.record) // b is long enough
		if p.record.File != id {
			suspicion = "the data directory is a copy, which may be older than what this node has confirmed"
		}
	}

	p.record.Schema = progressSchema
	p.record.File = id
	return p, suspicion, nil
}

func (p *progress) get() progressRecord {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.record
}

// stored records the last entry on the disk.
func (p *progress) stored(end EntryID) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.Synced = end
	return p.write()
}

// applied records the last applied entry. If the log has later entries, writing the file is postponed.
func (p *progress) applied(index uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.Applied = index
	if index < p.record.Synced.Index {
		return nil
	}
	return p.write()
}

// enteredTerm records Raft's current term, after it is on the disk.
func (p *progress) enteredTerm(term uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.Term = term
	return p.write()
}

// beforeTruncate durably clears the last entry, before Raft removes the end of the log.
func (p *progress) beforeTruncate() error { return errors.Join(p.stored(EntryID{}), p.f.Sync()) }

// write is called with mu held.
func (p *progress) write() error {
	r := &p.record
	b := append(p.buf[:0], r.Schema)
	for _, v := range [...]uint64{r.File.Inode, r.File.Born, r.Synced.Term, r.Synced.Index, r.Applied, r.Term} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	p.buf = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, integrity.Castagnoli))

	_, err := p.f.WriteAt(p.buf, 0)
	return err
}

func (p *progress) close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return errors.Join(p.write(), p.f.Close())
}

// A fileID stays the same when a file is renamed, but not when it is copied.
type fileID struct {
	Inode uint64
	Born  uint64 // Unix nanoseconds; 0: the system does not say
}

func identify(f *os.File) (fileID, error) {
	var st unix.Stat_t
	err := unix.Fstat(int(f.Fd()), &st)
	return fileID{Inode: st.Ino, Born: birthTime(f)}, err
}
