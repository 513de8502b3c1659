package replica

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// slowDisks lets a test block the writes of one node, or those of all others.
type slowDisks struct {
	node    atomic.Pointer[string]
	others  bool
	release chan struct{}
	once    sync.Once
}

func (d *slowDisks) tune(cfg *Config) {
	cfg.Heartbeat = longHeartbeat
	id := cfg.Node
	cfg.hooks.store = func() error {
		if slow := d.node.Load(); slow != nil && (*slow == id) != d.others {
			<-d.release
		}
		return nil
	}
}

func (d *slowDisks) free() { d.once.Do(func() { close(d.release) }) }

func TestFollowersWriteWhileTheLeaderDoesAndNothingIsCommittedBeforeItHas(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for name, reconnect := range map[string]bool{"in a pipeline": false, "by single requests": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disks := &slowDisks{release: make(chan struct{})}
			defer disks.free()
			c := three(t, disks.tune)
			c.put(1, "before")
			c.equal(1)
			leader := c.leader(1)
			s := leader.Shard(1)
			before := s.LastIndex()
			disks.node.Store(&leader.cfg.Node)
			if reconnect { // Raft sends single requests until one has succeeded
				c.setPartitioned(leader.cfg.Node, true)
				c.setPartitioned(leader.cfg.Node, false)
			}
			responded := make(chan error, 1)
			s.Submit(tallyBatch("slow"), func(_ int, _ any, err error) { responded <- err })
			for _, f := range c.followers(1) {
				await.True(t, "a follower has stored the entry", func() bool { return f.Shard(1).LastIndex() > before })
			}
			select {
			case err := <-responded:
				t.Fatalf("answered before the leader has the entry: %v", err)
			case <-time.After(200 * time.Millisecond): // the followers have responded long ago
			}
			if commit := s.Status().GetCommitIndex(); commit > before {
				t.Fatalf("entry %d is committed, but the leader's disk ends at %d", commit, before)
			}
			disks.free()
			if err := <-responded; err != nil {
				t.Fatal(err)
			}
			c.equal(1)
		})
	}
}

// No follower's response is needed for a commit, so none could be delayed.
func TestSoleVoterCommitsOnlyAfterWrite(t *testing.T) {
	t.Parallel()
	disks := &slowDisks{release: make(chan struct{})}
	defer disks.free()
	c, m := one(t, disks.tune)
	learner := c.must(c.open("learner", "", disks.tune))
	c.addPeer(Peer{ID: "learner", Address: learner.cfg.Address})
	disks.node.Store(&m.cfg.Node)
	responded := make(chan error, 1)
	m.Shard(1).Submit(tallyBatch("slow"), func(_ int, _ any, err error) { responded <- err })
	select {
	case err := <-responded:
		t.Fatalf("answered before the entry is on disk: %v", err)
	case <-time.After(200 * time.Millisecond):
	}
	disks.free()
	if err := <-responded; err != nil {
		t.Fatal(err)
	}
}
