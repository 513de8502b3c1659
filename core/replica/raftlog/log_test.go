package raftlog

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
)

func TestDamagedRecordIsNeverSentOrStored(t *testing.T) {
	t.Parallel()
	opts, fatal := testOptions(t)
	g := openWithEntries(t, opts, 1)
	var l raft.Log
	if err := g.GetLog(1, &l); err != nil {
		t.Fatal(err)
	}
	for name, damage := range map[string]func(l *raft.Log){
		"data":     func(l *raft.Log) { l.Data = append([]byte(nil), l.Data...); l.Data[0] ^= 1 },
		"index":    func(l *raft.Log) { l.Index++ },
		"term":     func(l *raft.Log) { l.Term++ },
		"type":     func(l *raft.Log) { l.Type = raft.LogNoop },
		"checksum": func(l *raft.Log) { l.Extensions = append([]byte(nil), l.Extensions...); l.Extensions[3] ^= 1 },
		"cut":      func(l *raft.Log) { l.Extensions = l.Extensions[:2] },
	} {
		bad := l
		damage(&bad)
		if err := Verify(&bad); !errors.Is(err, integrity.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
	bad := l
	bad.Extensions = []byte{checksumSchema + 1, 0, 0, 0, 0, 0}
	if err := Verify(&bad); !errors.Is(err, integrity.ErrNewerSchema) {
		t.Errorf("newer: %v", err)
	}
	bad.Index++
	bad.Extensions = []byte{checksumSchema, 0, 0, 0, 0}
	if err := g.StoreLogs([]*raft.Log{&bad}); !errors.Is(err, integrity.ErrCorrupt) {
		t.Errorf("stored a damaged record: %v", err)
	}
	if err := <-fatal; !errors.Is(err, integrity.ErrCorrupt) {
		t.Errorf("fatal: %v", err)
	}
}

// testOptions returns options that allow everything, and the channel of their fatal errors.
func testOptions(t *testing.T) (Options, <-chan error) {
	fatal := make(chan error, 4)
	return Options{
		Dir: t.TempDir(), SegmentBytes: 4096, SegmentAge: time.Hour, Logger: hclog.NewNullLogger(),
		Suspect:        errors.New,
		Fatal:          func(err error) { fatal <- err },
		Halt:           func() {},
		Voters:         func() int { return 1 },
		Truncatable:    func(_, hi uint64) (uint64, error) { return hi, nil },
		CheckOverwrite: func(uint64) error { return nil },
		AfterWrite:     func([]*raft.Log, time.Time, error) {},
	}, fatal
}

// openWithEntries returns a log with the entries 1 to n.
func openWithEntries(t *testing.T, opts Options, n uint64) *Log {
	t.Helper()
	g, err := Open(opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	for i := range n {
		if err := g.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: []byte("x")}); err != nil {
			t.Fatal(err)
		}
	}
	return g
}

func TestOverlappingWriteFailureHaltsRaft(t *testing.T) {
	t.Parallel()
	opts, fatal := testOptions(t)
	disk, halted := make(chan error), false
	opts.Voters = func() int { return 3 }
	opts.BeforeWrite = func() error { return <-disk }
	opts.Halt = func() { halted = true }
	g := openWithEntries(t, opts, 1) // returns while the write is blocked
	disk <- syscall.EIO
	if err := g.Await(1); !errors.Is(err, syscall.EIO) {
		t.Errorf("Await returned %v, want %v", err, syscall.EIO)
	}
	if !halted {
		t.Error("Raft was not halted")
	}
	if len(fatal) != 1 {
		t.Errorf("got %d fatal errors, want 1", len(fatal))
	}
}

func TestDeleteRangeObeysOptions(t *testing.T) {
	t.Parallel()
	opts, _ := testOptions(t)
	errApplied := errors.New("applied")
	opts.Truncatable = func(_, _ uint64) (uint64, error) { return 2, nil }
	opts.CheckOverwrite = func(uint64) error { return errApplied }
	g := openWithEntries(t, opts, 5)
	if err := g.DeleteRange(1, 4); err != nil {
		t.Fatal(err)
	}
	if err := g.DeleteRange(4, 5); !errors.Is(err, errApplied) {
		t.Errorf("deleting the end: got %v, want %v", err, errApplied)
	}
	first, _ := g.FirstIndex()
	last, _ := g.LastIndex()
	if first != 3 || last != 5 {
		t.Errorf("the log has %d to %d, want 3 to 5", first, last)
	}
	if err := g.DeleteRange(3, 5); err != nil {
		t.Errorf("clearing the log after a snapshot: %v", err)
	}
}

// Raft reads the term of a snapshot's last entry to send the entries after it.
func TestTermOfEntryBeforeLogIsReadable(t *testing.T) {
	t.Parallel()
	opts, _ := testOptions(t)
	g := openWithEntries(t, opts, 5)
	if err := g.DeleteRange(1, 3); err != nil {
		t.Fatal(err)
	}

	g.SetPreceding(EntryID{Term: 7, Index: 3})

	var entry raft.Log
	if err := g.GetLog(3, &entry); err != nil {
		t.Fatalf("the entry before the log: %v", err)
	}
	if entry.Term != 7 {
		t.Errorf("the entry before the log has term %d, want 7", entry.Term)
	}

	// Once the log has moved on, Raft must send a snapshot, and not that entry.
	if err := g.DeleteRange(4, 4); err != nil {
		t.Fatal(err)
	}
	if err := g.GetLog(3, &entry); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("an older entry: got %v, want %v", err, raft.ErrLogNotFound)
	}
}
