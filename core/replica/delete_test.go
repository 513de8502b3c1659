package replica

import (
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/election"
)

func TestReplicaIsDeletedAndComesBack(t *testing.T) {
	t.Parallel()
	c := three(t, nil)
	c.put(1, "before")
	c.equal(1)
	m := c.followers(1)[0]
	old := m.Shard(1)
	term, self := old.raft.CurrentTerm(), Peer{ID: m.cfg.Node, Address: m.cfg.Address, Voter: true}
	c.removePeer(self.ID)
	if err := m.DeleteShard(1); err != nil {
		t.Fatal(err)
	}
	<-old.Done()
	r, closer := old.Reader()
	if _, _, err := r.Get([]byte("x")); !errors.Is(err, ErrClosed) || closer.Close() != nil {
		t.Errorf("a read of the deleted replica: %v", err)
	}

	// A crash has left the directory behind. The configuration still lists the shard.
	c.stop(self.ID)
	if err := os.Mkdir(shardDir(m.cfg.Dir, 1), 0o700); err != nil {
		t.Fatal(err)
	}
	m = c.must(c.restart(m, func(cfg *Config) { cfg.Bootstrap = []Peer{self} }))
	if _, err := os.Stat(shardDir(m.cfg.Dir, 1)); m.Shard(1) != nil || !os.IsNotExist(err) {
		t.Fatalf("after a restart the replica is back, or its directory is: %v", err)
	}

	s, err := m.OpenShard(1)
	if err != nil {
		t.Fatal(err)
	}
	if got := s.AppliedIndex(); got != 0 {
		t.Fatalf("it came back at index %d, want 0", got)
	}
	if got := s.Peers(); len(got) != 0 {
		t.Fatalf("it came back with the members %v, want none", got)
	}
	if got := s.raft.CurrentTerm(); got < term {
		t.Fatalf("it came back in term %d, want at least %d", got, term)
	}
	if s.mayElect([]byte("stale"), election.LogEnd{Term: term + 1, Index: 1}) {
		t.Error("the empty replica would vote for a peer that has missed its removal")
	}
	c.addPeer(self)
	c.put(1, "after")
	c.equal(1)
	eventually(t, "it to vote again", func() bool { return s.Abstains() == "" })
	if ids, err := StoredShards(m.cfg.Dir); err != nil || !slices.Equal(ids, []uint32{1}) {
		t.Errorf("stored shards: got %v, %v; want [1]", ids, err)
	}
	if s.raft.State() == raft.Shutdown {
		t.Error("the replica has stopped")
	}
}

// The first node of a cluster would otherwise start a second group with the number of a shard that it is to join.
func TestBootstrapCoversOnlyInitialShards(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	if _, err := m.OpenShard(7); err != nil {
		t.Fatal(err)
	}
	c.stop("a")
	m = c.must(c.restart(m, m.tune))
	if s := m.Shard(7); s == nil {
		t.Fatal("after a restart, shard 7 is not open")
	} else if peers := s.Peers(); len(peers) != 0 {
		t.Fatalf("the node has started a group of its own for shard 7: %v", peers)
	}
}

// A voter misses that a second one is replaced. If that one comes back empty, the two are a quorum of the old members.
func TestReplicaThatComesBackElectsNoStalePeer(t *testing.T) {
	t.Parallel()
	c := three(t, nil)
	c.put(1, "before")
	c.equal(1)
	followers := c.followers(1)
	stale, back := followers[0], followers[1]
	c.setPartitioned(stale.cfg.Node, true)
	d := c.must(c.open("d", "", nil))
	c.addPeer(Peer{ID: "d", Address: d.cfg.Address})
	c.addPeer(Peer{ID: "d", Address: d.cfg.Address, Voter: true})
	c.put(1, "acknowledged")
	c.removePeer(back.cfg.Node)
	for id, m := range c.nodes {
		c.setPartitioned(id, m != back)
	}
	if err := back.DeleteShard(1); err != nil {
		t.Fatal(err)
	}
	if _, err := back.OpenShard(1); err != nil {
		t.Fatal(err)
	}
	c.setPartitioned(stale.cfg.Node, false)
	for end := time.Now().Add(8 * stale.cfg.Heartbeat); time.Now().Before(end); time.Sleep(10 * time.Millisecond) { // several elections
		if stale.Shard(1).IsLeader() {
			t.Fatal("a replica that lacks an acknowledged entry was elected")
		}
	}
	for id := range c.nodes {
		c.setPartitioned(id, false)
	}
	c.addPeer(Peer{ID: back.cfg.Node, Address: back.cfg.Address})
	c.put(1, "after")
	c.equal(1)
}
