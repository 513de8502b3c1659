package store

import (
	"errors"
	"io"
	"testing"
)

func TestBatchReplaysOneSpaceInOrder(t *testing.T) {
	t.Parallel()
	s := openTestStore(t, t.TempDir())
	defer s.Close()
	from, to := Space{1, 0}, Space{2, 1}
	src, dst := s.NewBatch(), s.NewBatch()
	w := src.Writer(from)
	for _, key := range []byte("abcde") {
		w.Set([]byte{key}, nil)
	}
	w.Delete([]byte("a"))
	w.DeleteRange([]byte("c"), []byte("e"))
	src.Writer(Space{1, 1}).Set([]byte("x"), nil)
	src.SetPosition(1, Position{Index: 9})
	if err := errors.Join(src.Replay(from, dst.Writer(to)), dst.Commit()); err != nil {
		t.Fatal(err)
	}
	var keys []byte
	err := s.Reader(to).Scan(nil, nil, false, func(key, _ []byte) bool {
		keys = append(keys, key...)
		return true
	})
	if err != nil || string(keys) != "be" {
		t.Errorf("got the keys %q (%v), want b and e", keys, err)
	}
}

func TestBatchCommitsNothingAfterError(t *testing.T) {
	t.Parallel()
	s := openTestStore(t, t.TempDir())
	defer s.Close()
	b := s.NewBatch()
	b.SetErr(io.EOF)
	for range 2 {
		b.SetPosition(1, Position{Index: 9})
		if err := b.Commit(); !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want the first error", err)
		}
	}
	if stored, err := s.Has(1); stored || err != nil {
		t.Errorf("stored: %v, error: %v", stored, err)
	}
}
