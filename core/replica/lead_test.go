package replica

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// preferringB returns a cluster whose shard prefers b as its leader, and is led by b.
func preferringB(t *testing.T) *cluster {
	t.Helper()
	c := three(t, func(cfg *Config) {
		cfg.LeaderPriority = func(_ uint32, node string) int { return strings.Index("-b", node) }
	})
	eventually(t, "b to lead", func() bool { return c.nodes["b"].Shard(1).Verify(t.Context()) == nil })
	return c
}

func TestLeadershipMovesToThePreferredNode(t *testing.T) {
	t.Parallel()
	c := preferringB(t)
	c.put(1, "x")

	// If that node is gone, another one must lead, and keep the leadership.
	c.setPartitioned("b", true)
	other := c.leader(1)
	c.put(1, "y")
	if err := other.Shard(1).Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.setPartitioned("b", false)
	eventually(t, "b to lead again", func() bool { return c.nodes["b"].Shard(1).Verify(t.Context()) == nil })
}

// After a node has gone, connections to its old address may still be attempted. A leadership transfer to it would
// stop the shard, and would end a leader that is needed.
func TestTransferSkipsUnresponsiveVoter(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := preferringB(t)
	gone := c.nodes["b"].cfg.Address
	c.stop("b")
	silent, err := net.Listen("tcp", gone) // accepts connections and sends nothing
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	leader := c.leader(1)
	for end := time.Now().Add(4 * settleBeats * leader.cfg.Heartbeat); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		switch a := submit(leader, 1, "x"); {
		case errors.Is(a.err, raft.ErrLeadershipTransferInProgress):
			t.Fatalf("the shard stopped accepting entries: %v", a.err)
		case a.err != nil: // an election, because the machine is busy
			leader = c.leader(1)
		}
	}
}

// A transfer to a voter that responds but cannot write to its disk would also stop the shard. Raft refuses entries
// until the next leader has all of them.
func TestTransferSkipsLaggingVoter(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	var fits atomic.Bool
	var disk sync.RWMutex // of c; while it is locked, c cannot write
	c := three(t, func(cfg *Config) {
		cfg.LeaderPriority = func(_ uint32, node string) int {
			if !fits.Load() {
				return 0
			}
			return strings.Index("-c", node)
		}
		if cfg.Node == "c" {
			cfg.hooks.store = func() error {
				disk.RLock()
				defer disk.RUnlock()
				return nil
			}
		}
	})
	leader := c.leader(1)
	if leader == c.nodes["c"] {
		if err := leader.Shard(1).Transfer(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		eventually(t, "a to lead", func() bool { return c.nodes["a"].Shard(1).Verify(t.Context()) == nil })
		leader = c.nodes["a"]
	}
	disk.Lock()
	unlock := sync.OnceFunc(disk.Unlock)
	defer unlock()
	fits.Store(true)
	accepted := 0
	for end := time.Now().Add(3 * settleBeats * leader.cfg.Heartbeat); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		a := submit(leader, 1, "x")
		if a.err == nil {
			accepted++
			continue
		}
		// A busy machine can miss heartbeats, so that the others elect. c cannot win.
		leader = c.leader(1)
		if leader == c.nodes["c"] {
			t.Fatalf("c leads, though its disk is stuck: %v", a.err)
		}
	}
	if accepted == 0 {
		t.Error("the shard accepted no entry")
	}
	unlock()
	eventually(t, "c to lead", func() bool { return c.nodes["c"].Shard(1).Verify(t.Context()) == nil })
}

func TestTransfersDoNotOverlap(t *testing.T) {
	t.Parallel()
	c := three(t, steadyLeader)
	leader := c.leader(1)
	leader.Shard(1).transfers.Lock()
	if err := leader.Shard(1).Transfer(t.Context(), ""); !errors.Is(err, ErrBusy) {
		t.Fatalf("a second transfer: %v", err)
	}
	leader.Shard(1).transfers.Unlock()
	if err := leader.Shard(1).Transfer(t.Context(), "nobody"); err == nil {
		t.Fatal("transferred the leadership to an unknown node")
	}
	changes := leader.Shard(1).LeaderChanges()
	if err := leader.Shard(1).Transfer(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	if !leader.Shard(1).transfers.TryLock() {
		t.Fatal("the transfer has returned, but the next one would be refused")
	}
	leader.Shard(1).transfers.Unlock()
	<-changes
	eventually(t, "another leader", func() bool { return c.leader(1) != leader })
}

func TestLeaderStuckInTransferEnds(t *testing.T) {
	t.Parallel()
	_, m := one(t, nil)
	m.Shard(1).stuckSince.Store(steady.Nano(time.Now().Add(-time.Minute)))
	err := <-m.fatal
	if !strings.Contains(err.Error(), "transfer has been stuck") {
		t.Fatal(err)
	}
}

// The shorter timeout is only for leaders that the other voters can replace. If the only possible leader ended, the
// shard would stop, although the problem may be temporary.
func TestLeaderWithoutReplacementGetsMoreTime(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	const stuckFor = stuckAlone / 4
	_, alone := one(t, nil)
	alone.Shard(1).stuckSince.Store(steady.Nano(time.Now().Add(-stuckFor)))
	eventually(t, "the node to notice that Raft accepts entries again", func() bool { return alone.Shard(1).stuckSince.Load() == 0 })
	select {
	case err := <-alone.fatal:
		t.Fatal(err)
	default:
	}
	leader := three(t, steadyLeader).leader(1)
	eventually(t, "the replaceable leader to end", func() bool {
		leader.Shard(1).stuckSince.CompareAndSwap(0, steady.Nano(time.Now().Add(-stuckFor))) // repeat it, in case the others were too busy to respond
		select {
		case err := <-leader.fatal:
			return strings.Contains(err.Error(), "transfer has been stuck")
		default:
			return false
		}
	})
}

// A voter may stop responding just when it should take over. The leader must continue without a restart.
func TestTransferToVoterThatFallsSilentIsGivenUp(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := three(t, steadyLeader)
	leader, followers := c.roles(1)
	id := leader.cfg.Node
	target := followers[0].cfg.Node
	c.put(1, "all have it")
	c.equal(1)
	c.freeze(id, target, true)
	defer c.freeze(id, target, false)
	t.Log(leader.Shard(1).Transfer(t.Context(), target))
	c.put(1, "the third has it") // Raft accepts no entries while it waits for the silent voter
	select {
	case err := <-leader.fatal:
		t.Fatal(err)
	default:
	}
}

// Because of a bug in hashicorp/raft, two transfers to a voter that hangs leave a leader that refuses every entry,
// even after it has lost and regained the leadership. Such a leader must end, and work after its restart.
func TestTransfersToAHangingVoter(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := three(t, nil)
	leader, followers := c.roles(1)
	id := leader.cfg.Node
	target := followers[0].cfg.Node
	c.freeze(id, target, true)
	defer c.freeze(id, target, false)
	for i := range 3 {
		// The target does not get this entry, so the transfer waits for it.
		if a := submit(leader, 1, fmt.Sprint("missed ", i)); a.err != nil && !errors.Is(a.err, ErrNotLeader) && !errors.Is(a.err, ErrUnknown) {
			t.Fatal(a.err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		err := leader.Shard(1).Transfer(ctx, target)
		cancel()
		t.Logf("transfer %d from %s to %s: %v", i, id, target, err)
	}
	c.setPartitioned(id, true)
	c.put(1, "meanwhile")
	c.freeze(id, target, false)
	c.setPartitioned(id, false)
	c.put(1, "healed")

	ended := false
	eventually(t, "the node to lead again and work", func() bool {
		m := c.nodes[id]
		select {
		case err := <-m.fatal:
			if !strings.Contains(err.Error(), "transfer has been stuck") {
				t.Fatal(err)
			}
			t.Log(err)
			ended = true
			c.stop(id)
			c.must(c.restart(m, nil))
			return false
		default:
		}
		if submit(m, 1, "again").err == nil {
			return true
		}
		for _, now := range c.nodes {
			if now != m && now.Shard(1).Verify(t.Context()) == nil {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				_ = now.Shard(1).Transfer(ctx, id) // the next round checks the result
				cancel()
			}
		}
		return false
	})
	c.equal(1)
	t.Logf("the leader had to restart: %v", ended)
}
