// Package raftlog stores the log and the votes of one Raft group, on top of hashicorp/raft-wal.
//
// It adds a checksum to each record, tells damage from a torn write (tail.go), detects a log that has lost its end
// (progress.go), and lets a leader write in parallel with its followers (overlap.go). It does not read the entries'
// payloads, and does not decide how long they are retained.
package raftlog

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// Log is a shard's log and stable store. A write that fails or hangs, or a damaged record, is a fatal error.
// Raft itself would continue: a follower with a wrong view of its log, a leader that is elected again and again, or a
// node whose write hangs but which still sends heartbeats.
type Log struct {
	opts     Options
	wal      *wal.WAL
	progress *progress
	copied   bool // the progress file may not match the log

	sealing atomic.Bool // set: the next entry is the last one of its file

	// When the writes in progress began, as steady.Nano; 0: there is none.
	storingSince atomic.Int64 // a write of entries
	writingSince atomic.Int64 // a truncation, or a write of the term or the vote

	// preceding is the entry just before the log, if a snapshot at that index was sent. Raft needs its term to send
	// the entries after it, but forgets the term at its next snapshot.
	preceding atomic.Pointer[EntryID]

	overlapping atomic.Pointer[overlappingWrite] // the latest one; nil: there has been none
}

var (
	_ raft.LogStore          = (*Log)(nil)
	_ raft.StableStore       = (*Log)(nil)
	_ raft.MonotonicLogStore = (*Log)(nil)
)

// write runs f, and reports its error as fatal. While f runs, began contains its start time, so that Hung can see it.
func (g *Log) write(what string, began *atomic.Int64, f func() error) error {
	began.Store(steady.Nano(time.Now()))
	err := f()
	began.Store(0)
	if err != nil {
		err = fmt.Errorf("shard %d: %s: %w", g.opts.Shard, what, err)
		g.opts.Fatal(err)
	}
	return err
}

// Hung returns for how long the oldest current write has been running.
func (g *Log) Hung(now time.Time) (longest time.Duration) {
	for _, began := range []int64{g.storingSince.Load(), g.writingSince.Load()} {
		if began != 0 {
			longest = max(longest, now.Sub(steady.Time(began)))
		}
	}
	return longest
}

func (g *Log) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

func (g *Log) StoreLogs(logs []*raft.Log) error {
	if err := g.AwaitAll(); err != nil {
		return err
	}

	// An entry without a checksum was created by this node. All others come from the leader, and are verified.
	createdHere := false
	for _, l := range logs {
		createdHere = len(l.Extensions) == 0
		if createdHere { // this node is the leader
			l.Extensions = encodeChecksum(l)
		} else if err := Verify(l); err != nil {
			// Nothing is written here: write only reports the error as fatal.
			return g.write("write log", &g.storingSince, func() error { return fmt.Errorf("from the leader: %w", err) })
		}
	}

	if createdHere && g.mayOverlap(logs) {
		g.overlap(logs)
		return nil
	}
	return g.store(logs)
}

// store returns when the entries, which have their checksums, are on disk.
func (g *Log) store(logs []*raft.Log) error {
	return g.write("write log", &g.storingSince, func() error {
		start := time.Now()
		if g.opts.BeforeWrite != nil {
			if err := g.opts.BeforeWrite(); err != nil {
				return err
			}
		}

		err := g.wal.StoreLogs(logs)
		g.opts.AfterWrite(logs, start, err)
		if err != nil {
			return err
		}

		last := logs[len(logs)-1]
		return g.progress.stored(EntryID{last.Term, last.Index})
	})
}

func (g *Log) GetLog(index uint64, l *raft.Log) error {
	if err := g.Await(index); err != nil {
		return err
	}

	// raft-wal still returns truncated records if they are in its last segment.
	if first, err := g.FirstIndex(); err == nil && index < first {
		preceding := g.preceding.Load()
		justBeforeLog := index+1 == first && index > 1
		if justBeforeLog && preceding != nil && preceding.Index == index {
			*l = raft.Log{Index: index, Term: preceding.Term, Type: raft.LogNoop} // Raft reads only the term, and never sends it
			return nil
		}
		return raft.ErrLogNotFound
	}

	err := g.wal.GetLog(index, l)
	if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, wal.ErrClosed) {
		return err
	}
	if err == nil {
		err = Verify(l)
	}
	if err == nil {
		return nil
	}

	// Every failure without another known cause means that the record is damaged.
	_, fromSystem := errors.AsType[syscall.Errno](err)
	causeKnown := fromSystem || errors.Is(err, integrity.ErrNewerSchema) || errors.Is(err, integrity.ErrCorrupt)
	if !causeKnown {
		err = fmt.Errorf("log record %d: %w: %w", index, err, integrity.ErrCorrupt)
	}
	err = fmt.Errorf("shard %d: %w", g.opts.Shard, err)
	g.opts.Fatal(err)
	return err
}

// DeleteRange removes the entries from lo to hi, inclusive. Raft uses it to remove the start of the log, its end, or the
// whole log after it has installed a peer's snapshot.
func (g *Log) DeleteRange(lo, hi uint64) error {
	if err := g.AwaitAll(); err != nil {
		return err
	}
	return g.write("truncate log", &g.writingSince, func() error {
		first, errFirst := g.FirstIndex()
		last, err := g.LastIndex()
		err = errors.Join(err, errFirst)

		switch {
		case err != nil:
		case hi < last:
			// The start of the log is removed, and retention may keep a part of it.
			hi, err = g.opts.Truncatable(lo, hi)
		default:
			// The end of the log is removed, or all of it.
			if lo > first {
				err = g.opts.CheckOverwrite(lo)
			}
			if err == nil {
				err = g.progress.beforeTruncate()
			}
		}

		if err != nil || hi < lo {
			return err
		}
		return g.wal.DeleteRange(lo, hi)
	})
}

func (g *Log) Set(key, val []byte) error {
	return g.write("write vote", &g.writingSince, func() error { return g.wal.Set(key, val) })
}

func (g *Log) SetUint64(key []byte, val uint64) error {
	return g.write("write term", &g.writingSince, func() error {
		if hook := g.opts.BeforeTerm; hook != nil {
			hook(val)
		}
		if err := g.wal.SetUint64(key, val); err != nil || string(key) != keyCurrentTerm {
			return err
		}
		return g.progress.enteredTerm(val)
	})
}

// keyCurrentTerm is the key under which Raft stores its term.
const keyCurrentTerm = "CurrentTerm"

// DeleteUpTo removes the start of the log, whatever the retention. The snapshot mark must have reached index.
func (g *Log) DeleteUpTo(index uint64) error {
	var l raft.Log
	if err := g.GetLog(index, &l); errors.Is(err, raft.ErrLogNotFound) {
		return nil
	} else if err != nil {
		return err
	}

	g.preceding.Store(&EntryID{l.Term, l.Index})
	return g.write("truncate log", &g.writingSince, func() error { return g.wal.DeleteRange(0, index) })
}

// SetTerm stores the current term, before Raft starts.
func (g *Log) SetTerm(term uint64) error { return g.SetUint64([]byte(keyCurrentTerm), term) }

// SetPreceding records the entry just before the log, so that Raft can read its term.
func (g *Log) SetPreceding(entry EntryID) { g.preceding.Store(&entry) }

// Applied returns a lower bound of the last index passed to SetApplied, even before a restart.
func (g *Log) Applied() uint64 { return g.progress.get().Applied }

// SetApplied records that the entries up to index are applied, and so committed. It does not sync.
func (g *Log) SetApplied(index uint64) error { return g.progress.applied(index) }

func (g *Log) FirstIndex() (uint64, error)          { return g.wal.FirstIndex() }
func (g *Log) LastIndex() (uint64, error)           { return g.wal.LastIndex() }
func (g *Log) IsMonotonic() bool                    { return g.wal.IsMonotonic() }
func (g *Log) Get(key []byte) ([]byte, error)       { return g.wal.Get(key) }
func (g *Log) GetUint64(key []byte) (uint64, error) { return g.wal.GetUint64(key) }
