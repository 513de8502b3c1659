package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// castagnoli is CRC-32C, for which CPUs have an instruction.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const (
	sealSchema = 1
	sealLen    = 1 + 4
)

// seal returns the checksum of a log record, over all fields that identify it. The leader stores it in
// Log.Extensions, and it is copied with the record to every node. It is verified whenever the record is stored, read
// or applied. raft-wal itself checks only the tail, and only when it opens the log.
func seal(l *raft.Log) []byte {
	return binary.BigEndian.AppendUint32([]byte{sealSchema}, sealSum(l))
}

func sealSum(l *raft.Log) uint32 {
	var head [17]byte
	binary.BigEndian.PutUint64(head[0:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	return crc32.Update(crc32.Update(0, castagnoli, head[:]), castagnoli, l.Data)
}

func verifySeal(l *raft.Log) error {
	switch e := l.Extensions; {
	case len(e) > 0 && e[0] > sealSchema:
		return fmt.Errorf("log record %d: %w", l.Index, ErrNewerSchema)
	case len(e) != sealLen || e[0] != sealSchema || binary.BigEndian.Uint32(e[1:]) != sealSum(l):
		return fmt.Errorf("log record %d: %w", l.Index, ErrCorrupt)
	}
	return nil
}

// guardedLog is a shard's log and stable store. A write that fails or hangs, or a damaged record, is a fatal error.
// Raft itself would continue: a follower with a wrong view of its log, a leader that is elected again and again, or a
// node whose write hangs but which still sends heartbeats.
type guardedLog struct {
	*wal.WAL
	shard   uint32
	dir     string
	sealing *atomic.Bool // set: the next entry is the last one of its file
	of      *Shard
	hook    func() error
	fatal   func(error)
	metrics *shardMetrics

	// steady.Nano when the current write of entries began, and the current other write; 0: none.
	storing, writing atomic.Int64

	// preceding is the entry just before the log, if a snapshot at that index was sent. Raft needs its term to send
	// the entries after it, but forgets the term at its next snapshot.
	preceding atomic.Pointer[logEnd]

	overlapping atomic.Pointer[overlappingWrite] // the latest one; nil: there has been none
}

var (
	_ raft.LogStore          = (*guardedLog)(nil)
	_ raft.StableStore       = (*guardedLog)(nil)
	_ raft.MonotonicLogStore = (*guardedLog)(nil)
)

// openLog opens a log. Every failure that does not come from the system means that its files are damaged.
func openLog(dir string, segment int, age time.Duration, sealing *atomic.Bool, tail tailCheck, log hcLog) (w *wal.WAL, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil { // bbolt, which has the list of files, panics at a damaged page
			err = fmt.Errorf("%v", r)
		}
		if _, system := errors.AsType[syscall.Errno](err); err != nil && !system && !errors.Is(err, ErrCorrupt) {
			err = fmt.Errorf("open log %s: %w: %w", dir, err, ErrCorrupt)
		}
	}()
	return wal.Open(dir, wal.WithSegmentSize(segment), wal.WithLogger(log), wal.WithSegmentFiler(newLogFiles(dir, age, sealing, tail)))
}

// write runs one write. The node's watch sees how long it takes.
func (g *guardedLog) write(what string, began *atomic.Int64, f func() error) error {
	began.Store(steady.Nano(time.Now()))
	err := f()
	began.Store(0)
	if err != nil {
		err = fmt.Errorf("shard %d: %s: %w", g.shard, what, err)
		g.fatal(err)
	}
	return err
}

// hung returns for how long the oldest current write has been running.
func (g *guardedLog) hung(now time.Time) (longest time.Duration) {
	for _, began := range []int64{g.storing.Load(), g.writing.Load()} {
		if began != 0 {
			longest = max(longest, now.Sub(steady.Time(began)))
		}
	}
	return longest
}

func (g *guardedLog) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

func (g *guardedLog) StoreLogs(logs []*raft.Log) error {
	if err := g.settle(); err != nil {
		return err
	}
	created := false
	for _, l := range logs {
		if created = len(l.Extensions) == 0; created { // this node is the leader
			l.Extensions = seal(l)
		} else if err := verifySeal(l); err != nil {
			return g.write("write log", &g.storing, func() error { return fmt.Errorf("from the leader: %w", err) })
		}
	}
	if created && g.mayOverlap(logs) {
		g.overlap(logs)
		return nil
	}
	return g.store(logs)
}

// store returns when sealed entries are on disk.
func (g *guardedLog) store(logs []*raft.Log) error {
	return g.write("write log", &g.storing, func() error {
		start := time.Now()
		if g.hook != nil {
			if err := g.hook(); err != nil {
				return err
			}
		}
		err := g.WAL.StoreLogs(logs)
		now := time.Now()
		g.metrics.fsync.Observe(now.Sub(start).Seconds())
		g.of.node.writes.add(now.Sub(start), now)
		if err != nil {
			return err
		}
		plantEarlyApply(g.of, logs)
		last := logs[len(logs)-1]
		return g.of.progress.stored(logEnd{last.Term, last.Index})
	})
}

func (g *guardedLog) GetLog(index uint64, l *raft.Log) error {
	if err := g.await(index); err != nil {
		return err
	}
	// raft-wal still returns truncated records if they are in its last segment.
	if first, err := g.FirstIndex(); err == nil && index < first {
		if p := g.preceding.Load(); p != nil && p.Index == index && index+1 == first && index > 1 {
			*l = raft.Log{Index: index, Term: p.Term, Type: raft.LogNoop} // Raft reads only the term, and never sends it
			return nil
		}
		return raft.ErrLogNotFound
	}
	err := g.WAL.GetLog(index, l)
	if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, wal.ErrClosed) {
		return err
	}
	if err == nil {
		err = verifySeal(l)
	}
	if err == nil {
		return nil
	}
	if _, system := errors.AsType[syscall.Errno](err); !system && !errors.Is(err, ErrNewerSchema) && !errors.Is(err, ErrCorrupt) {
		err = fmt.Errorf("log record %d: %w: %w", index, err, ErrCorrupt)
	}
	err = fmt.Errorf("shard %d: %w", g.shard, err)
	g.fatal(err)
	return err
}

// DeleteRange removes the start of the log, its end, or after a peer's snapshot all of it.
func (g *guardedLog) DeleteRange(lo, hi uint64) error {
	if err := g.settle(); err != nil {
		return err
	}
	return g.write("truncate log", &g.writing, func() error {
		first, errFirst := g.FirstIndex()
		last, err := g.LastIndex()
		err = errors.Join(err, errFirst)
		switch applied := g.of.AppliedIndex(); {
		case err != nil:
		case hi < last:
			hi, err = g.of.truncatable(lo, hi)
		case lo <= applied && lo > first && lo > g.of.restored.Load():
			err = fmt.Errorf("the leader has other entries from index %d on, but this replica has applied up to %d: %w", lo, applied, ErrDiffers)
			err = errors.Join(err, g.of.differs.set(err.Error()))
		default:
			err = g.of.progress.cutting()
		}
		if err != nil || hi < lo {
			return err
		}
		return g.WAL.DeleteRange(lo, hi)
	})
}

func (g *guardedLog) Set(key, val []byte) error {
	return g.write("write vote", &g.writing, func() error { return g.WAL.Set(key, val) })
}

func (g *guardedLog) SetUint64(key []byte, val uint64) error {
	return g.write("write term", &g.writing, func() error {
		if hook := g.of.node.cfg.hooks.term; hook != nil {
			hook(val)
		}
		if err := g.WAL.SetUint64(key, val); err != nil || string(key) != keyCurrentTerm {
			return err
		}
		return g.of.progress.enteredTerm(val)
	})
}

// keyCurrentTerm is the key under which Raft stores its term.
const keyCurrentTerm = "CurrentTerm"

// Close closes the log and the file of its progress.
func (g *guardedLog) Close() error { return errors.Join(g.WAL.Close(), g.of.progress.close()) }
