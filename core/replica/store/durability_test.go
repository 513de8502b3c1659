package store

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2"
)

// Raft's log is truncated after these writes, so it cannot repeat them.
func TestWritesBeforeTruncationAreDurableOrFail(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]func(*Store) error{
		"AllowTruncation": func(s *Store) error { return s.AllowTruncation(1, 7) },
		"SwitchTo":        func(s *Store) error { return s.SwitchTo(1, Position{Generation: 1, Index: 7}) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := openTestStore(t, dir)
			if err := errors.Join(s.SetOrigin(1, []byte("earlier write")), write(s)); err != nil {
				t.Fatal(err)
			}

			// Unlike Store.Close, this drops what is in memory, as a crash does.
			if err := s.db.Close(); err != nil {
				t.Fatal(err)
			}
			db, err := pebble.Open(dir, &pebble.Options{ReadOnly: true, Logger: silent{}})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			readOnly := &Store{db: db}

			if _, found, err := readOnly.Origin(1); !found {
				t.Errorf("the earlier write is lost (error: %v)", err)
			}
			if err := write(readOnly); !errors.Is(err, pebble.ErrReadOnly) {
				t.Errorf("got %v, want %v", err, pebble.ErrReadOnly)
			}
		})
	}
}
