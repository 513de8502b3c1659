package replica

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/await"
)

// slowDisks lets a test hold the writes of one node.
type slowDisks struct {
	node    atomic.Pointer[string]
	release chan struct{}
	once    sync.Once
}

func (d *slowDisks) tune(cfg *Config) {
	cfg.Heartbeat = patient
	id := cfg.Node
	cfg.hooks.store = func() error {
		if slow := d.node.Load(); slow != nil && *slow == id {
			<-d.release
		}
		return nil
	}
}

func (d *slowDisks) free() { d.once.Do(func() { close(d.release) }) }

func TestFollowersWriteWhileTheLeaderDoesAndNothingIsCommittedBeforeItHas(t *testing.T) {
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
				c.setCut(leader.cfg.Node, true)
				c.setCut(leader.cfg.Node, false)
			}
			answered := make(chan error, 1)
			s.Submit(tallySection("slow"), func(_ int, _ any, err error) { answered <- err })
			for _, f := range c.followers(1) {
				await.True(t, "a follower has stored the entry", func() bool { return f.Shard(1).LastIndex() > before })
			}
			select {
			case err := <-answered:
				t.Fatalf("answered before the leader has the entry: %v", err)
			case <-time.After(200 * time.Millisecond): // the followers have answered long ago
			}
			if commit := s.Status().GetCommitIndex(); commit > before {
				t.Fatalf("entry %d is committed, but the leader's disk ends at %d", commit, before)
			}
			disks.free()
			if err := <-answered; err != nil {
				t.Fatal(err)
			}
			c.equal(1)
		})
	}
}

// The followers' answers are older than the election, so they must not prove that the old leader still leads.
func TestAnswersThatWereHeldDuringAnElectionAreDropped(t *testing.T) {
	t.Parallel()
	disks := &slowDisks{release: make(chan struct{})}
	defer disks.free()
	c := three(t, disks.tune)
	c.put(1, "before")
	c.equal(1)
	old, followers := c.leader(1), c.followers(1)
	s := old.Shard(1)
	before := s.LastIndex()
	disks.node.Store(&old.cfg.Node)
	answered := make(chan error, 2)
	s.Submit(tallySection("slow"), func(_ int, _ any, err error) { answered <- err })
	for _, f := range followers {
		await.True(t, "a follower has stored the entry", func() bool { return f.Shard(1).LastIndex() > before })
	}
	s.Submit(tallySection("Raft waits in this write, and cannot step down"), func(int, any, error) {})
	time.Sleep(200 * time.Millisecond) // the answers reach the leader
	c.setCut(old.cfg.Node, true)
	await.True(t, "a new leader", func() bool { return followers[0].Shard(1).IsLeader() || followers[1].Shard(1).IsLeader() })
	go func() { answered <- s.Verify(t.Context()) }()
	disks.free()
	for range 2 {
		if err := <-answered; err == nil {
			t.Error("the old leader has used an answer from before the election")
		}
	}
}

// No follower's answer is needed for a commit, so none could be held back.
func TestTheOnlyVoterCommitsNothingBeforeItHasWritten(t *testing.T) {
	t.Parallel()
	disks := &slowDisks{release: make(chan struct{})}
	defer disks.free()
	c, m := one(t, disks.tune)
	learner := c.must(c.open("learner", "", disks.tune))
	if err := m.Shard(1).AddPeer(t.Context(), Peer{ID: "learner", Address: learner.cfg.Address}); err != nil {
		t.Fatal(err)
	}
	disks.node.Store(&m.cfg.Node)
	answered := make(chan error, 1)
	m.Shard(1).Submit(tallySection("slow"), func(_ int, _ any, err error) { answered <- err })
	select {
	case err := <-answered:
		t.Fatalf("answered before the entry is on disk: %v", err)
	case <-time.After(200 * time.Millisecond):
	}
	disks.free()
	if err := <-answered; err != nil {
		t.Fatal(err)
	}
}
