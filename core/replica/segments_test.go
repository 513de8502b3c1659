package replica

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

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

func TestShardWithoutTrafficDeletesItsOldLog(t *testing.T) {
	t.Parallel()
	c, m := one(t, func(cfg *Config) {
		cfg.SegmentAge, cfg.SilentFor, cfg.SegmentBytes = time.Second, time.Millisecond, 1<<20
		cfg.SnapshotEntries, cfg.TrailingEntries, cfg.SnapshotInterval = 4, 8, 100*time.Millisecond
		codec := cfg.Codec(1)
		codec.Tick = func() []byte { return tallyBatch("tick") }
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
	key, dir := []byte("k"), filepath.Join(m.cfg.Dir, "state")
	deletion := m.store.NewBatch()
	deletion.Writer(store.Space{Shard: 1}).Delete(key)
	if err := errors.Join(setKey(m, 1, key, []byte(secret)), m.scrub(t.Context()), deletion.Commit()); err != nil {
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
