package replica

import (
	"strings"
	"testing"
)

func TestStoreIsBroughtUpToDateWhenItIsNeeded(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	s := m.Shard(1)
	stored := func() uint64 {
		at, err := m.store.Position(1)
		if err != nil {
			t.Fatal(err)
		}
		return at.Index
	}
	for name, need := range map[string]func() error{
		"a view that reads": func() error { dump(m, 1); return nil },
		"a reader":          func() error { _, closer := s.Reader(); return closer.Close() },
		"a snapshot":        func() error { return s.Snapshot(t.Context()) },
		"many writes": func() error {
			for range unstoredBytes/(MaxCommandBatch/2) + 1 {
				c.put(1, strings.Repeat("x", MaxCommandBatch/2))
			}
			return nil
		},
	} {
		c.put(1, name)
		applied := s.AppliedIndex()
		if stored() >= applied {
			t.Errorf("before %s: a small entry was stored at once", name)
		}
		if err := need(); err != nil || stored() < applied {
			t.Errorf("after %s: the store is at %d, want %d; error: %v", name, stored(), applied, err)
		}
	}
}
