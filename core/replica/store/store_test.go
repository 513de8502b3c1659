package store

import (
	"bytes"
	"fmt"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

func openTestStore(t *testing.T, dir string) *Store {
	t.Helper()
	s, err := Open(Options{
		Dir: dir, CacheBytes: 1 << 20, Log: slog.New(slog.DiscardHandler),
		Fatal: func(err error) { t.Error(err) }, OnWork: func() {},
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// A store that was written without compression must still be readable. Its files are compressed when they are
// rewritten.
func TestStoredRoomsAreCompressedBelowTheTopLevel(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	plain := &pebble.Options{DisableWAL: true, FormatMajorVersion: storeFormat, Logger: silent{}}
	for i := range plain.Levels {
		plain.Levels[i].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression }
	}
	db, err := pebble.Open(dir, plain)
	if err != nil {
		t.Fatal(err)
	}
	const rooms = 5000
	key := func(i int) []byte { return fmt.Appendf(prefix(1, 0), "room %06d", i) }
	text := bytes.Repeat([]byte("what a goal! "), 20)
	write := func(db *pebble.DB, every int) {
		t.Helper()
		for i := 0; i < rooms; i += every {
			if err := db.Set(key(i), text, pebble.NoSync); err != nil {
				t.Fatal(err)
			}
		}
		if err := db.Compact(t.Context(), key(0), key(rooms), false); err != nil {
			t.Fatal(err)
		}
	}
	write(db, 1)
	if got := compressions(t, db); got["NoCompression"] == 0 || len(got) != 1 {
		t.Fatalf("the first store has bytes by compression %v; want no compression", got)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}

	s := openTestStore(t, dir)
	defer func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()
	whole := func() {
		t.Helper()
		n := 0
		if err := (reader{s.db, prefix(1, 0)}).Scan(nil, nil, false, func(_, value []byte) bool {
			if bytes.Equal(value, text) {
				n++
			}
			return true
		}); err != nil || n != rooms {
			t.Fatalf("%d of %d values are correct, %v", n, rooms, err)
		}
	}
	whole()
	write(s.db, 10)
	whole()
	got := compressions(t, s.db)
	if got["Snappy"] == 0 || len(got) != 1 {
		t.Errorf("below the top level, there are bytes by compression %v; want only Snappy", got)
	}
	if limit := uint64(rooms * len(text) / 4); got["Snappy"] > limit {
		t.Errorf("%d bytes of repeated text need %d bytes; want at most %d", rooms*len(text), got["Snappy"], limit)
	}
}

// compressions returns the size of the files below the top level, by their compression.
func compressions(t *testing.T, db *pebble.DB) map[string]uint64 {
	t.Helper()
	levels, err := db.SSTables(pebble.WithProperties())
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]uint64{}
	for _, level := range levels[1:] {
		for _, file := range level {
			out[file.Properties.CompressionName] += file.Size
		}
	}
	return out
}

// The previous release cannot open a newer format, and may have to after a rollback. So a new version of Pebble must
// not change the format by itself.
func TestStoresHaveTheFormatThatTheLastReleaseReads(t *testing.T) {
	t.Parallel()
	s := openTestStore(t, t.TempDir())
	defer func() { _ = s.Close() }()
	if got := s.db.FormatMajorVersion(); got != 24 {
		t.Errorf("a new store has format %d; releases can read up to 24. The comment of storeFormat says when to raise it", got)
	}
}
