package raftlog

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
)

// Options configure a Log. The functions are called on the goroutines that write, and only the last two may be nil.
type Options struct {
	Shard        uint32        // for errors
	Dir          string        // must exist; the progress file is beside it
	SegmentBytes int           // size of the preallocated files
	SegmentAge   time.Duration // for how long a file accepts entries
	Salvage      bool          // open a damaged log as far as it can be read
	Logger       hclog.Logger

	// Suspect is called by Open if confirmed entries may be lost, before the evidence is removed.
	Suspect func(reason string) error
	// Fatal reports a failed write or a damaged record.
	Fatal func(error)
	// Halt stops Raft after a failed write whose error Raft cannot see.
	Halt func()
	// Voters returns the number of voters in the newest configuration.
	Voters func() int
	// Truncatable returns up to which index the start of the log is removed, when Raft requests lo to hi.
	Truncatable func(lo, hi uint64) (uint64, error)
	// CheckOverwrite returns an error if the entries from an index on must not be replaced.
	CheckOverwrite func(from uint64) error
	// AfterWrite observes each write of entries.
	AfterWrite func(entries []*raft.Log, start time.Time, err error)

	// These two inject faults in tests.
	BeforeWrite func() error
	BeforeTerm  func(uint64)
}

// Open opens or creates a log. The caller should call CheckProgress before it uses the entries.
func Open(opts Options) (_ *Log, err error) {
	progress, suspicion, err := openProgress(filepath.Join(filepath.Dir(opts.Dir), ProgressFile))
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, progress.f.Close())
		}
	}()

	if suspicion != "" && !opts.Salvage {
		if err := opts.Suspect(suspicion); err != nil {
			return nil, err
		}
	}

	g := &Log{opts: opts, progress: progress, copied: suspicion != "" || opts.Salvage}
	tail := tailCheck{synced: progress.get().Synced.Index, salvage: opts.Salvage, beforeTruncate: opts.Suspect}
	g.wal, err = openWAL(opts.Dir, opts.SegmentBytes, opts.SegmentAge, &g.sealing, tail, opts.Logger)
	if err != nil {
		return nil, fmt.Errorf("shard %d: %w", opts.Shard, err)
	}
	return g, nil
}

// openWAL opens a log. Every failure that does not come from the system means that its files are damaged.
func openWAL(dir string, segment int, age time.Duration, sealing *atomic.Bool, tail tailCheck, log hclog.Logger) (w *wal.WAL, err error) {
	// bbolt maps its file into memory. Until this function returns, a memory fault is a panic that can be recovered below.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil { // bbolt, which has the list of files, panics at a damaged page
			err = fmt.Errorf("%v", r)
		}
		_, fromSystem := errors.AsType[syscall.Errno](err)
		if err != nil && !fromSystem && !errors.Is(err, integrity.ErrCorrupt) {
			err = fmt.Errorf("open log %s: %w: %w", dir, err, integrity.ErrCorrupt)
		}
	}()

	return wal.Open(dir, wal.WithSegmentSize(segment), wal.WithLogger(log), wal.WithSegmentFiler(newLogFiles(dir, age, sealing, tail)))
}

// CheckProgress returns ErrCorrupt if the log has lost something that was on the disk.
func (g *Log) CheckProgress(snapshotIndex uint64) error {
	if g.copied { // the files of a copy are from different moments
		return nil
	}

	recorded := g.progress.get()
	term, err := g.GetUint64([]byte(keyCurrentTerm))
	if err != nil {
		return fmt.Errorf("read the term: %w: %w", err, integrity.ErrCorrupt)
	}
	if term < recorded.Term {
		return fmt.Errorf("the stored term is %d, but this node was in term %d: %w", term, recorded.Term, integrity.ErrCorrupt)
	}

	last, err := g.LastIndex()
	if err != nil || max(last, snapshotIndex) >= recorded.Synced.Index {
		return err
	}

	// The log is shorter than recorded. That is harmless if it ends in a later term: an older release, which does not update
	// the progress file, may have replaced the end of the log for a new leader.
	var lastEntry raft.Log
	if last > 0 {
		if err := g.GetLog(last, &lastEntry); err != nil {
			return err
		}
	}
	if lastEntry.Term > recorded.Synced.Term {
		return nil
	}
	return fmt.Errorf("the log ends at %d, but entry %d was on the disk: %w", last, recorded.Synced.Index, integrity.ErrCorrupt)
}

// Close closes the log and the file of its progress.
func (g *Log) Close() error { return errors.Join(g.wal.Close(), g.progress.close()) }

// Abort closes the log after a failed start, without writing the progress file.
func (g *Log) Abort() error { return errors.Join(g.wal.Close(), g.progress.f.Close()) }
