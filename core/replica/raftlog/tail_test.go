package raftlog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
)

func TestTailCheckDetectsEveryChangedByte(t *testing.T) {
	t.Parallel()
	const entries = 4
	dir, lastWrite := t.TempDir(), 0
	for i := range uint64(entries) {
		withLog(t, dir, func(w *wal.WAL) error { return w.StoreLog(&raft.Log{Index: i + 1, Data: []byte("some text")}) })
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	for range entries - 1 {
		lastWrite, _, _ = parseWrite(whole, lastWrite)
	}
	errTorn := errors.New("torn")
	end, _, _ := parseWrite(whole, lastWrite)
	for at := range end {
		changed := bytes.Clone(whole)
		changed[at] ^= 1 << (at % 8)
		if err := os.WriteFile(files[0], changed, 0o600); err != nil {
			t.Fatal(err)
		}
		for _, synced := range []uint64{0, entries} {
			want := integrity.ErrCorrupt
			if synced == 0 && at >= lastWrite {
				want = errTorn // nothing says that the last write was complete
			}
			check := tailCheck{synced: synced, beforeTruncate: func(string) error { return errTorn }}
			if err := check.run(files[0], 1); !errors.Is(err, want) {
				t.Fatalf("byte %d, synced %d: got %v, want %v", at, synced, err, want)
			}
		}
	}
}
