package replica

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/barrage-im/barrage/core/replica/election"
)

// The node may run on a copy of its directory from before it got the shard.
func TestEmptyReplicaDoesNotVote(t *testing.T) {
	t.Parallel()
	_, m := one(t, nil)
	s, err := m.OpenShard(7)
	if err != nil {
		t.Fatal(err)
	}
	if s.mayElect([]byte("b"), election.LogEnd{Term: 2, Index: minStart}) {
		t.Error("a replica without a log would vote")
	}
}

func TestChildOfAnAbstainingReplicaAbstains(t *testing.T) {
	t.Parallel()
	c := filled(three(t, withRooms))
	var opened atomic.Pointer[string]
	old := c.nodes["a"]
	if old == c.leader(1) {
		old = c.nodes["b"]
	}
	c.stop(old.cfg.Node)
	c.split()
	if err := os.WriteFile(filepath.Join(shardDir(old.cfg.Dir, 1), abstainFile), []byte("a copy\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, m := range c.nodes { // no leader of the child may refill it
		if m != old {
			eventually(t, "the child is open", func() bool { return m.Shard(2) != nil })
			m.Shard(2).halt()
		}
	}
	c.must(c.restart(old, func(cfg *Config) {
		cfg.Opened = func(s *Shard) {
			if s.ID() == 2 {
				opened.Store(new(s.Abstains()))
			}
		}
	}))
	eventually(t, "the copy has come to the split", func() bool { return opened.Load() != nil })
	if *opened.Load() == "" {
		t.Error("the child votes")
	}
}
