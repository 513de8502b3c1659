// Package store keeps the state of all shards of a node in one Pebble database. It knows nothing of Raft, and does not
// interpret the keys of a machine.
//
//	shard (2) generation (4) key…      the machine's key space
//	0xffff shard (2) 's'               the Position
//	0xffff shard (2) 'f'               the index up to which the log may be truncated (8)
//	0xffff shard (2) 'b'               the rpc.CutShard that has made the shard
//
// A snapshot from a peer is loaded into the next generation. The position names the valid generation, so one write
// switches to the new one.
//
// The store has no write-ahead log. A crash may lose the last committed writes, including the position, but Raft's
// log still has their entries.
package store

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
)

const (
	prefixLen      = 6
	metaShard      = 0xffff
	positionSchema = 1
	positionLen    = 1 + 4 + 8 + 8 + 8
	keyPosition    = 's'
	keyFloor       = 'f'
	keyBirth       = 'b'
	// DefaultMemTableBytes is how much is gathered in memory before it is written to disk. Data that a room deletes before
	// that is never written. Pebble counts about 200 bytes for each key of a batch, and flushes a batch at once if that
	// exceeds half of this size. A replica's largest batch, with 65,000 deletions, must stay below.
	DefaultMemTableBytes = 32 << 20
	storeOpenFiles       = 512
	// storeFormat is a fixed version, not FormatNewest, because an older Pebble cannot open a newer format. Raise it
	// only one release after the first release whose Pebble can read the new format. Then a rollback can still open
	// the store.
	storeFormat = pebble.FormatValueSeparation
	storeL0Stop = 24 // writes stop at this depth of the top level
	// storeL0Compact is the depth of the top level at which it is compacted. With many rooms, each flush overlaps all
	// files, so six flushes are merged at once. Pebble counts each of them twice.
	storeL0Compact  = 12
	storeMemStopAll = 4 // writes stop when this many memtables wait for a flush
	// storeTombstoneShare is the share of a file's blocks that must be mostly deletions before it is compacted for that
	// reason alone. Full rooms delete a key for each new one, so Pebble's default of a tenth matches ordinary files.
	storeTombstoneShare = 0.5
	// storeFlushDelay is how long a deletion may stay in memory. Its space is freed only after it is written.
	storeFlushDelay = 2 * time.Minute
)

// Options configure a Store.
type Options struct {
	Dir           string
	CacheBytes    int64
	MemTableBytes uint64 // 0: the default
	Salvage       bool   // the files may be damaged, so do not compact them
	Log           *slog.Logger
	Fatal         func(error) // reports damage, or a failure in the background
	OnWork        func()      // called when a flush or a compaction begins; must not block
}

// A Store is safe for concurrent use. Writes are durable only after Flush, unless a method says otherwise.
type Store struct {
	db  *pebble.DB
	dir string
}

// Open opens or creates a store.
func Open(cfg Options) (*Store, error) {
	log := cfg.Log
	fatal := cfg.Fatal
	memTable := cmp.Or(cfg.MemTableBytes, DefaultMemTableBytes)
	opts := &pebble.Options{
		CacheSize:                   cfg.CacheBytes + int64(memTable), // Pebble charges memtables to the cache
		MemTableSize:                memTable,
		DisableWAL:                  true, // see the package comment
		MemTableStopWritesThreshold: storeMemStopAll,
		L0CompactionThreshold:       storeL0Compact,
		L0StopWritesThreshold:       storeL0Stop,
		FlushDelayDeleteRange:       storeFlushDelay,
		MaxOpenFiles:                storeOpenFiles,
		FormatMajorVersion:          storeFormat,
		Logger:                      pebbleLog{log, fatal},
		EventListener: &pebble.EventListener{
			FlushBegin:      func(pebble.FlushInfo) { cfg.OnWork() },
			CompactionBegin: func(pebble.CompactionInfo) { cfg.OnWork() },
			BackgroundError: func(err error) { fatal(WrapCorruption(fmt.Errorf("state store: %w", err))) },
			DataCorruption: func(i pebble.DataCorruptionInfo) {
				fatal(fmt.Errorf("state store %s: %w: %w", i.Path, integrity.ErrCorrupt, i.Details))
			},
			DiskSlow: func(i pebble.DiskSlowInfo) { log.Warn("slow disk", "path", i.Path, "duration", i.Duration) },
		},
	}

	if cfg.Salvage { // a compaction would fail at damage again and again
		opts.DisableAutomaticCompactions = true
		opts.DisableTableStats = true
		opts.L0StopWritesThreshold = math.MaxInt32
	}

	// The top level is soon read and written again, so compression is not worth it. A level without its own setting
	// inherits it from the level above.
	opts.Levels[0].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression }
	opts.Levels[1].Compression = func() *sstable.CompressionProfile { return sstable.SnappyCompression }
	opts.Experimental.TombstoneDenseCompactionThreshold = storeTombstoneShare

	db, err := pebble.Open(cfg.Dir, opts)
	if err != nil {
		return nil, WrapCorruption(fmt.Errorf("open state store: %w", err))
	}
	return &Store{db: db, dir: cfg.Dir}, nil
}

// WrapCorruption turns Pebble's reports of damage into ErrCorrupt. It leaves other errors as they are.
func WrapCorruption(err error) error {
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
		return fmt.Errorf("state store %s: %w: %w", info.Path, integrity.ErrCorrupt, info.Details)
	}
	if pebble.IsCorruptionError(err) && !errors.Is(err, integrity.ErrCorrupt) {
		return fmt.Errorf("%w: %w", err, integrity.ErrCorrupt)
	}
	return err
}

// Flush makes all committed writes durable.
func (s *Store) Flush() error { return s.db.Flush() }

// StartFlush begins a Flush, and does not wait for it.
func (s *Store) StartFlush() error {
	_, err := s.db.AsyncFlush()
	return err
}

// Close makes all writes durable, so that the next start has to replay nothing.
func (s *Store) Close() error { return errors.Join(s.db.Flush(), s.db.Close()) }

// pebbleLog writes Pebble's messages to the node's log, mostly as debug.
type pebbleLog struct {
	log   *slog.Logger
	fatal func(error)
}

func (l pebbleLog) Infof(format string, args ...any) {
	l.log.Debug("state store", "message", fmt.Sprintf(format, args...))
}

func (l pebbleLog) Errorf(format string, args ...any) {
	l.log.Error("state store", "message", fmt.Sprintf(format, args...))
}

// Fatalf is called when Pebble cannot continue. Pebble expects that it does not return.
func (l pebbleLog) Fatalf(format string, args ...any) {
	l.fatal(fmt.Errorf("state store: "+format, args...))
	select {}
}
