package raftlog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// withLog opens a log with files of 4 KiB for the time of f.
func withLog(t *testing.T, dir string, f func(*wal.WAL) error) {
	t.Helper()
	w, err := openWAL(dir, 4096, time.Hour, new(atomic.Bool), tailCheck{beforeTruncate: func(string) error { return nil }}, hclog.NewNullLogger())
	if err == nil {
		err = errors.Join(f(w), w.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestLogSurvivesCrashBetweenTwoFiles(t *testing.T) {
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
