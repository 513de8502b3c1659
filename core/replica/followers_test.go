package replica

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barrage-im/barrage/core/replica/raftlog"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestNodeVotesOnlyAfterItHasCaughtUp(t *testing.T) {
	t.Parallel()
	c, a := one(t, nil)
	b := c.must(c.open("b", "", nil))
	c.setPartitioned("b", true)
	peer := Peer{ID: "b", Address: b.cfg.Address, Voter: true}
	if err := a.Shard(1).AddPeer(t.Context(), peer); !errors.Is(err, ErrNotCaughtUp) {
		t.Fatalf("got %v, want %v", err, ErrNotCaughtUp)
	}
	if got := submit(a, 1, "alone"); got.err != nil {
		t.Fatalf("the node that nobody reaches has taken the majority away: %v", got.err)
	}
	c.setPartitioned("b", false)
	c.addPeer(peer)
	if !slices.Contains(a.Shard(1).Peers(), peer) {
		t.Errorf("the members are %v", a.Shard(1).Peers())
	}
}

func TestVoterStaysIfTheOthersWouldHaveNoQuorum(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := three(t, steadyLeader)
	leader, followers := c.roles(1)
	shard := leader.Shard(1)
	silent, needed := followers[0].cfg, followers[1].cfg
	c.stop(silent.Node)

	if err := shard.RemovePeer(t.Context(), needed.Node); !errors.Is(err, ErrNotCaughtUp) {
		t.Fatalf("removal: got %v, want %v", err, ErrNotCaughtUp)
	}
	if err := shard.AddPeer(t.Context(), Peer{ID: needed.Node, Address: needed.Address}); !errors.Is(err, ErrNotCaughtUp) {
		t.Fatalf("demotion: got %v, want %v", err, ErrNotCaughtUp)
	}

	c.put(1, "the quorum is intact")
	c.removePeer(silent.Node)
}

func TestTransferToVoterThatDoesNotRespondIsRefused(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := three(t, steadyLeader)
	leader, followers := c.roles(1)
	target := followers[0].cfg.Node
	c.freeze(leader.cfg.Node, target, true)
	defer c.freeze(leader.cfg.Node, target, false)
	c.put(1, "the target lacks this")
	if err := leader.Shard(1).Transfer(t.Context(), target); !errors.Is(err, ErrNotCaughtUp) {
		t.Fatalf("got %v, want %v", err, ErrNotCaughtUp)
	}
}

func TestLearnersDoNotConfirmALeader(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := three(t, steadyLeader)
	leader, voters := c.roles(1)
	learner := c.must(c.open("d", "", nil))
	c.addPeer(Peer{ID: "d", Address: learner.cfg.Address})
	c.equal(1)
	if err := leader.Shard(1).Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, m := range voters {
		c.setPartitioned(m.cfg.Node, true)
	}
	if err := leader.Shard(1).Verify(t.Context()); !errors.Is(err, ErrNotLeader) {
		t.Fatalf("a leader that reaches only a learner: got %v, want %v", err, ErrNotLeader)
	}
}

// Raft backs off longer after each request that has failed, so none may fail while the follower is away.
func TestEntriesWaitForAFollowerThatIsAway(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := three(t, steadyLeader)
	leader, followers := c.roles(1)
	s := leader.Shard(1)
	offline := followers[0]
	c.equal(1)
	c.setPartitioned(offline.cfg.Node, true)
	term := s.raft.CurrentTerm()
	eventually(t, "a heartbeat to fail", func() bool { return s.followers.Get(term, offline.cfg.Node).Unreachable })
	trans := shardTransport{Transport: s.trans, shard: s}
	ended := make(chan error, 1)
	go func() {
		request := &raft.AppendEntriesRequest{RPCHeader: s.header(), Term: term, PrevLogEntry: offline.Shard(1).LastIndex(), PrevLogTerm: term}
		ended <- trans.AppendEntries(raft.ServerID(offline.cfg.Node), raft.ServerAddress(offline.cfg.Address), request, &raft.AppendEntriesResponse{})
	}()
	select {
	case err := <-ended:
		t.Fatalf("the request has ended while the follower was away: %v", err)
	case <-time.After(longHeartbeat / 4):
	}
	c.setPartitioned(offline.cfg.Node, false)
	t.Log(<-ended) // it may meet a connection that was closed meanwhile
	c.put(1, "back")
	c.equal(1)
}

func TestLogRetention(t *testing.T) {
	t.Parallel()
	files := []raftlog.File{
		{First: 400, Bytes: 10, Age: 0},
		{First: 300, Bytes: 10, Age: time.Minute},
		{First: 200, Bytes: 10, Age: 2 * time.Hour},
		{First: 100, Bytes: 10, Age: 3 * time.Hour},
		{First: 1, Bytes: 10, Age: maxLogAge},
	}
	const nobody = math.MaxUint64
	for name, k := range map[string]struct {
		need   uint64
		budget int64
		want   uint64
	}{
		"by age":                          {nobody, 1000, 300},
		"by size":                         {nobody, 19, 400},
		"what a follower needs":           {250, 1000, 200},
		"its first entry begins a file":   {200, 1000, 200},
		"but within the size":             {150, 30, 200},
		"and within the age for erasure":  {1, 1000, 100},
		"nothing when the disk is filled": {150, 0, math.MaxUint64},
	} {
		if got := retainFrom(files, k.need, k.budget, time.Hour); got != k.want {
			t.Errorf("%s: kept from %d, want %d", name, got, k.want)
		}
	}
}

// The log is truncated again and again while a follower is away, or while it installs a snapshot.
func TestFollowerCatchesUpFromLog(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for name, k := range map[string]struct {
		isNew            bool
		logBytes         int64
		copies, overruns int
	}{
		"after a restart":            {false, 1 << 30, 0, 0},
		"after one slow snapshot":    {true, 1 << 30, 1, 0},
		"not beyond the log's limit": {false, 1, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, a := one(t, func(cfg *Config) {
				cfg.TrailingEntries, cfg.SegmentBytes, cfg.LogBytes, cfg.LogAge = 2, 16<<10, k.logBytes, time.Nanosecond
			})
			var copies atomic.Int32
			installing, release := make(chan struct{}, 10), make(chan struct{})
			free := sync.OnceFunc(func() { close(release) })
			defer free()
			tune := func(cfg *Config) {
				cfg.Restored = func(uint32) { copies.Add(1) }
				cfg.hooks.failAt = func(string) error {
					installing <- struct{}{}
					<-release
					return nil
				}
			}
			var b *member
			if k.isNew {
				b = c.must(c.open("b", "", tune))
				c.addPeer(Peer{ID: "b", Address: b.cfg.Address})
				<-installing
			} else {
				b = c.must(c.open("b", "", nil))
				c.addPeer(Peer{ID: "b", Address: b.cfg.Address})
				c.put(1, "both have it")
				c.equal(1)
				eventually(t, "the leader to know that", func() bool {
					return a.Shard(1).followers.Get(a.Shard(1).raft.CurrentTerm(), "b").Match == a.Shard(1).LastIndex()
				})
				c.stop("b")
			}
			for round := range 3 {
				for i := range 10 {
					c.put(1, fmt.Sprint(round, i, strings.Repeat("x", 4096)))
				}
				c.snapshot(a)
			}
			free()
			if !k.isNew {
				c.must(c.restart(b, tune))
			}
			c.put(1, "last")
			c.equal(1)
			eventually(t, "the snapshot to be reported", func() bool { return int(copies.Load()) >= k.copies })
			if overruns := int(testutil.ToFloat64(a.Shard(1).metrics.overruns)); int(copies.Load()) != k.copies || min(overruns, 1) != k.overruns {
				t.Errorf("%d snapshots and %d overruns, want %d and %d", copies.Load(), overruns, k.copies, k.overruns)
			}
		})
	}
}

// A request that cannot arrive within rpcTimeout would be repeated for ever. Here the follower refuses it by its size.
func TestFollowerCatchesUpInSmallRequestsIfLargeOnesFail(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, a := one(t, nil)
	b := c.must(c.open("b", "", nil))
	c.addPeer(Peer{ID: "b", Address: b.cfg.Address})
	c.equal(1)
	c.stop("b")
	for i := range 40 {
		c.put(1, fmt.Sprint(i, strings.Repeat("x", 60<<10)))
	}
	b = c.must(c.restart(b, func(cfg *Config) { cfg.hooks.request = 3 * minRequest }))
	eventually(t, "b to catch up", func() bool { return count(b, 1) == count(a, 1) })
}

func TestLagIsTheAgeOfTheOldestMissingEntry(t *testing.T) {
	t.Parallel()
	var l lag
	start := time.Now()
	at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
	for i := range 5 {
		l.observe(uint64(100+10*i), 0, at(i))
	}
	for _, k := range []struct {
		applied  uint64
		want     time.Duration
		starting bool
	}{{99, 6 * time.Second, true}, {100, 5 * time.Second, false}, {135, 2 * time.Second, false}, {140, 0, false}} {
		if got, starting := l.at(k.applied, at(6)); got != k.want || starting != k.starting {
			t.Errorf("applied %d: %v, %v; want %v, %v", k.applied, got, starting, k.want, k.starting)
		}
	}
}

func TestFollowerThatGetsOnlyHeartbeatsIsBehind(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, _ := one(t, nil)
	b := c.must(c.open("b", "", nil))
	c.addPeer(Peer{ID: "b", Address: b.cfg.Address})
	s := b.Shard(1)
	eventually(t, "b to serve", func() bool { return s.Problem() == nil })
	s.view.RLock() // nothing is applied
	unlock := sync.OnceFunc(s.view.RUnlock)
	defer unlock()
	c.put(1, "x")
	eventually(t, "b to be behind", func() bool {
		return errors.Is(s.Problem(), ErrBehind) && testutil.ToFloat64(s.metrics.lag) >= behindAfter.Seconds()
	})
	unlock()
	eventually(t, "b to serve again", func() bool { return s.Problem() == nil })
}

// stuckDisks returns a cluster, and a function that stops the disks of some nodes until the test ends.
func stuckDisks(t *testing.T) (*cluster, func(ids ...string)) {
	t.Helper()
	var stuck sync.Map
	ctx, release := context.WithCancel(context.Background())
	c := three(t, func(cfg *Config) {
		cfg.Heartbeat = time.Second
		cfg.hooks.store = func() error {
			if _, ok := stuck.Load(cfg.Node); ok {
				<-ctx.Done()
			}
			return nil
		}
	})
	t.Cleanup(release)
	return c, func(ids ...string) {
		for _, id := range ids {
			stuck.Store(id, true)
		}
	}
}

func TestLeaderWithSlowDiskStepsDown(t *testing.T) {
	t.Parallel()
	c, stop := stuckDisks(t)
	slow, others := c.roles(1)
	c.equal(1)
	stop(slow.cfg.Node)
	slow.Shard(1).Submit(tallyBatch("waits for the disk"), func(int, any, error) {})
	eventually(t, "another node to acknowledge", func() bool {
		return submit(others[0], 1, "x").err == nil || submit(others[1], 1, "x").err == nil
	})
	if slow.Shard(1).Problem() == nil {
		t.Error("the node with the slow disk has no problem")
	}
}

func TestLeaderWithStalledDiskStepsDownAcrossBridge(t *testing.T) {
	t.Parallel()
	c, stop := stuckDisks(t)
	slow, others := c.roles(1)
	c.equal(1)
	c.freeze(slow.cfg.Node, others[0].cfg.Node, true)
	defer c.freeze(slow.cfg.Node, others[0].cfg.Node, false)
	stop(slow.cfg.Node)
	slow.Shard(1).Submit(tallyBatch("waits for the disk"), func(int, any, error) {})
	eventually(t, "another node to acknowledge", func() bool {
		return submit(others[0], 1, "x").err == nil || submit(others[1], 1, "x").err == nil
	})
}

func TestSnapshotForRemovedNodeDoesNotReachItsSuccessor(t *testing.T) {
	t.Parallel()
	c := three(t, nil)
	leader, followers := c.roles(1)
	successor := followers[0]
	c.snapshot(leader)
	c.put(1, "after the snapshot")
	c.equal(1)

	if _, err := delaySnapshot(t, leader)("removed", successor); err == nil {
		t.Error("the snapshot was sent")
	}
	c.put(1, "later")
	c.equal(1)
}

// The others would relay their proposals to the wrong address.
func TestLeaderWithWrongAddressStepsDown(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := three(t, steadyLeader)
	old := c.followers(1)[0]
	id := old.cfg.Node
	c.stop(id)
	wrong := c.must(c.restart(old, func(cfg *Config) { cfg.Address = "127.0.0.1:1" })).Shard(1)
	c.put(1, "before")
	c.equal(1)
	// A transfer would refuse this node, so it is told to start an election. Every leader writes a batch with its name.
	eventually(t, "the node to lead", func() bool {
		if has(c.nodes[id], "term "+id) {
			return true
		}
		if s := c.leader(1).Shard(1); s != wrong && wrong.raft.State() == raft.Follower {
			_ = s.trans.NetworkTransport.TimeoutNow(raft.ServerID(id), raft.ServerAddress(old.cfg.Address), &raft.TimeoutNowRequest{RPCHeader: s.header()}, &raft.TimeoutNowResponse{})
		}
		return false
	})
	eventually(t, "another node to lead", func() bool {
		leader, _, ok := wrong.Leader()
		return ok && leader != id
	})
}

// An election needs several syncs, so it would only make things worse.
func TestLeaderStaysIfAllDisksAreSlow(t *testing.T) {
	t.Parallel()
	c, stop := stuckDisks(t)
	s := c.leader(1).Shard(1)
	c.equal(1)
	stop("a", "b", "c")
	s.Submit(tallyBatch("waits for the disks"), func(int, any, error) {})
	eventually(t, "the disk to count as slow", func() bool { return s.slowDisk(time.Now()) })
	if to, ok := s.fasterVoter(time.Now()); ok {
		t.Errorf("the leadership would go to %s", to.ID)
	}
}

func TestSlowDiskDetection(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, k := range map[string]struct {
		writes       []time.Duration
		running, ago time.Duration
		want         bool
	}{
		"one slow write":           {[]time.Duration{ms, ms, 900 * ms}, 0, 0, false},
		"three slow writes":        {[]time.Duration{500 * ms, 500 * ms, 500 * ms}, 0, 0, true},
		"one very slow write":      {[]time.Duration{ms, ms, 3000 * ms}, 0, 0, true},
		"a write that goes on":     {[]time.Duration{ms}, 3000 * ms, time.Minute, true},
		"a quick write since then": {[]time.Duration{3000 * ms, 3000 * ms, ms}, 0, 0, false},
		"long ago":                 {[]time.Duration{3000 * ms}, 0, time.Minute, false},
	} {
		var w writeTimes
		now := time.Now()
		for _, took := range k.writes {
			w.add(took, now)
		}
		if got := w.slow(k.running, time.Second, now.Add(k.ago)); got != k.want {
			t.Errorf("%s: slow is %v", name, got)
		}
	}
}

func TestHeartbeatDoesNotMakeLeaderlessReplicaHealthy(t *testing.T) {
	t.Parallel()
	c, _ := one(t, nil)
	b := c.must(c.open("b", "", nil))
	c.addPeer(Peer{ID: "b", Address: b.cfg.Address, Voter: true})
	s := b.Shard(1)
	leaderless := func() bool { return testutil.ToFloat64(s.metrics.problem.WithLabelValues("no_leader")) == 1 }
	eventually(t, "b to serve", func() bool { return s.Problem() == nil && !leaderless() })
	c.stop("a")
	eventually(t, "b to report that it has no leader", leaderless)
	now := time.Now()
	s.lag.observe(s.AppliedIndex()+100, s.AppliedIndex(), now)
	if !s.behind(now) {
		t.Error("it lacks 100 entries, and counts as caught up")
	}
}
