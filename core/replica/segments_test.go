package replica

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// withLog opens a log with files of 4 KiB for the time of f.
func withLog(t *testing.T, dir string, f func(*wal.WAL) error) {
	t.Helper()
	w, err := openLog(dir, 4096, time.Hour, new(atomic.Bool), tailCheck{cutting: func(string) error { return nil }}, hcLog{log: slog.New(slog.DiscardHandler)})
	if err == nil {
		err = errors.Join(f(w), w.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestALogSurvivesACrashBetweenTwoFiles(t *testing.T) {
	t.Parallel()
	for name, torn := range map[string]bool{"the last write is whole": false, "the last write is torn": true} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			entry := func(i uint64) *raft.Log { return &raft.Log{Index: i, Data: bytes.Repeat([]byte{byte(i)}, 1500)} }
			withLog(t, dir, func(w *wal.WAL) error {
				return errors.Join(w.StoreLog(entry(1)), w.StoreLog(entry(2)), w.DeleteRange(1, 1))
			})
			crashed := filepath.Join(t.TempDir(), "log")
			files, err := filepath.Glob(filepath.Join(dir, "*.wal"))
			if err := errors.Join(err, os.CopyFS(crashed, os.DirFS(dir))); err != nil || len(files) != 1 {
				t.Fatal(files, err)
			}
			// The third entry seals the file. The copy gets that file, but does not learn of the next one.
			withLog(t, dir, func(w *wal.WAL) error { return w.StoreLog(entry(3)) })
			sealed, err := os.ReadFile(files[0])
			next := uint64(4)
			if torn {
				sealed[4000], next = 0, 3
			}
			if err := errors.Join(err, os.WriteFile(filepath.Join(crashed, filepath.Base(files[0])), sealed, 0o600)); err != nil {
				t.Fatal(err)
			}
			withLog(t, crashed, func(w *wal.WAL) error { return errors.Join(w.StoreLog(entry(next)), w.StoreLog(entry(next+1))) })
			withLog(t, crashed, func(w *wal.WAL) error {
				for i := uint64(2); i <= next+1; i++ {
					var l raft.Log
					if err := w.GetLog(i, &l); err != nil || !bytes.Equal(l.Data, entry(i).Data) {
						t.Errorf("entry %d is not what was stored; error: %v", i, err)
					}
				}
				return nil
			})
		})
	}
}

// onDisk reports whether a file below a directory contains a text.
func onDisk(t *testing.T, dir, text string) (found bool) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		b, _ := os.ReadFile(path) // it may be a directory, or deleted meanwhile
		found = found || bytes.Contains(b, []byte(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

const secret = "q7Zx-what-eve-wrote-K2vB"

func TestAShardWithoutTrafficDeletesItsOldLog(t *testing.T) {
	t.Parallel()
	c, m := one(t, func(cfg *Config) {
		cfg.SegmentAge, cfg.SilentFor, cfg.SegmentBytes = time.Second, time.Millisecond, 1<<20
		cfg.SnapshotEntries, cfg.TrailingEntries, cfg.SnapshotInterval = 4, 8, 100*time.Millisecond
		codec := cfg.Codec(1)
		codec.Tick = func() []byte { return tallySection("tick") }
		cfg.Codec = func(uint32) Codec { return codec }
	})
	c.put(1, secret)
	dir := filepath.Join(m.cfg.Dir, "shard-1", "log")
	if !onDisk(t, dir, secret) {
		t.Fatal("the log does not have the entry")
	}
	await.True(t, "the text has left the log", func() bool { return !onDisk(t, dir, secret) })
}

func TestScrubbingRemovesDeletedRecordsFromTheStore(t *testing.T) {
	t.Parallel()
	_, m := one(t, nil)
	db, key, dir := m.store.db, append(prefix(1, 0), 'k'), filepath.Join(m.cfg.Dir, "state")
	if err := errors.Join(db.Set(key, []byte(secret), pebble.NoSync), m.scrub(t.Context()), db.Delete(key, pebble.NoSync)); err != nil {
		t.Fatal(err)
	}
	if !onDisk(t, dir, secret) {
		t.Fatal("the store's files do not have the record")
	}
	if err := m.scrub(t.Context()); err != nil {
		t.Fatal(err)
	}
	await.True(t, "the text has left the store", func() bool { return !onDisk(t, dir, secret) })
}
