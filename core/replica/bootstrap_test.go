package replica

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/store"
)

// Two clusters have no log index in common, and members that join use the same indexes as the first node.
func TestLogStartsAtRandomIndex(t *testing.T) {
	t.Parallel()
	starts := map[uint64]bool{}
	for range 3 {
		c, a := one(t, nil)
		c.put(1, "x")
		first, err := a.Shard(1).logs.FirstIndex()
		if err != nil {
			t.Fatal(err)
		}
		if first <= minStart || first > maxStart {
			t.Fatalf("the log begins at %d, want above %d and up to %d", first, uint64(minStart), uint64(maxStart))
		}
		if starts[first] {
			t.Fatalf("the log begins at %d, as that of an earlier cluster did", first)
		}
		starts[first] = true
		b := c.must(c.open("b", "", nil))
		c.addPeer(Peer{ID: "b", Address: b.cfg.Address, Voter: true})
		c.put(1, "y")
		c.equal(1)
		c.stop("a")
		c.stop("b")
		a, b = c.must(c.restart(a, a.tune)), c.must(c.restart(b, nil))
		c.put(1, "z")
		c.equal(1)

		applied := a.Shard(1).AppliedIndex()
		if applied < first || applied > first+100 {
			t.Errorf("after a restart the log continues at %d, but it began at %d", applied, first)
		}
		if got := b.Shard(1).AppliedIndex(); got != applied {
			t.Errorf("b has applied up to %d, want %d", got, applied)
		}
	}
}

// After a crash between the steps of bootstrap, the shard can be bootstrapped again.
func TestInterruptedBootstrapIsRepeated(t *testing.T) {
	t.Parallel()
	c := newCluster(t, nil)
	m := c.must(c.open("a", "", nil))
	at := store.Position{Index: minStart + 5, Term: 1, Restored: minStart + 5}
	if err := m.store.SwitchTo(1, at); err != nil {
		t.Fatal(err)
	}
	m = c.bootstrap(m, []Peer{{ID: "a", Address: m.cfg.Address, Voter: true}})
	c.put(1, "x")
	if first, err := m.Shard(1).logs.FirstIndex(); err != nil || first != at.Index+1 {
		t.Errorf("the log begins at %d, %v; the state was made for %d", first, err, at.Index)
	}
}

// Shards of an earlier version began at index 1. They must continue there.
func TestShardThatBeganAtIndexOneContinues(t *testing.T) {
	t.Parallel()
	c := newCluster(t, nil)
	m := c.must(c.open("a", "", nil))
	peers := []Peer{{ID: "a", Address: m.cfg.Address, Voter: true}}
	servers := []raft.Server{peers[0].server()}
	if err := m.Shard(1).raft.BootstrapCluster(raft.Configuration{Servers: servers}).Error(); err != nil {
		t.Fatal(err)
	}
	c.leader(1)
	c.put(1, "x")
	m = c.bootstrap(m, peers)
	c.put(1, "y")
	if got := m.Shard(1).AppliedIndex(); got > 100 {
		t.Errorf("the log continues at %d", got)
	}
	if n := count(m, 1); n < 2 {
		t.Errorf("%d batches are left", n)
	}
}
