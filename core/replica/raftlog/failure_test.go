package raftlog

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

func TestFailedOverlappingWriteBlocksTheLog(t *testing.T) {
	t.Parallel()
	opts, _ := testOptions(t)
	opts.Voters = func() int { return 3 }
	opts.BeforeWrite = func() error { return syscall.EIO }
	g := openWithEntries(t, opts, 1)

	for operation, err := range map[string]error{
		"GetLog":      g.GetLog(1, &raft.Log{}),
		"DeleteRange": g.DeleteRange(1, 1),
		"DeleteUpTo":  g.DeleteUpTo(1),
		"StoreLog":    g.StoreLog(&raft.Log{Index: 2, Term: 1}),
	} {
		if !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: got %v, want %v", operation, err, syscall.EIO)
		}
	}
}

func TestFailedWriteIsFatalAndNotRecorded(t *testing.T) {
	t.Parallel()
	opts, fatal := testOptions(t)
	g := openWithEntries(t, opts, 1)
	before := g.progress.get()
	if err := g.wal.Close(); err != nil {
		t.Fatal(err)
	}

	writes := map[string]error{
		"entry": g.StoreLog(&raft.Log{Index: 2, Term: 1}),
		"term":  g.SetTerm(2),
		"vote":  g.Set([]byte("LastVoteCand"), []byte("n2")),
	}
	for what, err := range writes {
		if err == nil {
			t.Errorf("the %s was acknowledged", what)
		}
	}
	if len(fatal) != len(writes) {
		t.Errorf("got %d fatal errors, want %d", len(fatal), len(writes))
	}
	if after := g.progress.get(); after != before {
		t.Errorf("the progress is %+v, want %+v", after, before)
	}
}

func TestFailedPreparationDeletesNoEntries(t *testing.T) {
	t.Parallel()
	opts, _ := testOptions(t)
	opts.Truncatable = func(_, hi uint64) (uint64, error) { return hi, syscall.EIO }
	g := openWithEntries(t, opts, 2)
	if err := g.progress.f.Close(); err != nil {
		t.Fatal(err)
	}

	// The start needs the state on disk, and the end needs the progress file.
	for index, want := range map[uint64]error{1: syscall.EIO, 2: os.ErrClosed} {
		if err := g.DeleteRange(index, index); !errors.Is(err, want) {
			t.Errorf("delete entry %d: got %v, want %v", index, err, want)
		}
		if err := g.GetLog(index, &raft.Log{}); err != nil {
			t.Errorf("read entry %d: %v", index, err)
		}
	}
}

// Opening would replace the progress file, and the node would later vote as if its log were complete.
func TestLogDoesNotOpenIfSuspicionCannotBeStored(t *testing.T) {
	t.Parallel()
	opts, _ := testOptions(t)
	opts.Suspect = func(string) error { return syscall.ENOSPC }
	if err := os.WriteFile(filepath.Join(filepath.Dir(opts.Dir), ProgressFile), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}

	if _, err := Open(opts); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want %v", err, syscall.ENOSPC)
	}
}
