package replica

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barrage-im/barrage/core/replica/election"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestSlowNodeLosesAllShardsAndEarnsThemBack(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	var writeDelay atomic.Int64
	c := three(t, func(cfg *Config) {
		cfg.LeaderPriority = func(_ uint32, node string) int { return 1 + strings.Count(node, "a") }
		if cfg.Node == "a" {
			cfg.hooks.store = func() error {
				time.Sleep(time.Duration(writeDelay.Load()))
				return nil
			}
		}
	}, 0, 1)
	home := c.nodes["a"]
	leadersAtHome := func() bool {
		c.put(1, "shard 0 stays idle")
		return c.leader(0) == home && c.leader(1) == home
	}
	eventually(t, "a to lead", leadersAtHome)

	writeDelay.Store(int64(250 * time.Millisecond))
	eventually(t, "b to report a", func() bool {
		c.put(1, "slow")
		return testutil.ToFloat64(c.nodes["b"].metrics.nodeSlow.WithLabelValues("a")) == 1
	})
	eventually(t, "a to know that it is slow", home.LooksSlow)
	eventually(t, "both shards to leave a", func() bool { return c.leader(0) != home && c.leader(1) != home })

	writeDelay.Store(0)
	eventually(t, "a to lead again", leadersAtHome)
	c.equal(1)
}

// endlessHeartbeat is so long that a test sees neither an election timeout nor a probe.
const endlessHeartbeat = time.Hour

// threeWithoutTimeouts starts three voters, of which a leads.
func threeWithoutTimeouts(t *testing.T) *cluster {
	c := newCluster(t, func(cfg *Config) { cfg.Heartbeat = endlessHeartbeat })
	var peers []Peer
	for _, id := range []string{"a", "b", "c"} {
		m := c.must(c.open(id, "", nil))
		peers = append(peers, Peer{ID: id, Address: m.cfg.Address, Voter: true})
	}
	c.allowEmptyVotes()

	first := c.nodes["a"]
	c.stop("a")
	first = c.must(c.restart(first, func(cfg *Config) { cfg.Bootstrap = peers }))
	first.Shard(1).startElection()

	c.put(1, "on all nodes")
	c.equal(1)
	return c
}

// reportSlowLeader tells the node c that the disk of a has been slow for some heartbeats.
func reportSlowLeader(c *cluster) {
	p := c.nodes["c"].prober
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, at := range []time.Time{time.Now().Add(-3 * endlessHeartbeat), time.Now()} {
		p.detector.RecordResponse("a", at, &election.Report{Incarnation: 1, Write: endlessHeartbeat, LastWrite: endlessHeartbeat}, at)
		p.detector.RecordResponse("b", at, &election.Report{Incarnation: 1}, at)
		p.detector.Evaluate([][]string{{"a", "b", "c"}}, false, at)
	}
}

func TestVoterWithMoreEntriesCompletesATakeOver(t *testing.T) {
	t.Parallel()
	c := threeWithoutTimeouts(t)
	c.setPartitioned("b", true)
	c.put(1, "b lacks this")
	c.setPartitioned("a", true)
	c.setPartitioned("b", false)
	reportSlowLeader(c)

	c.nodes["b"].Shard(1).startElection()

	eventually(t, "c to lead", c.nodes["c"].Shard(1).IsLeader)
}

func TestSlowNodeWaitsForPreVotes(t *testing.T) {
	t.Parallel()
	c := threeWithoutTimeouts(t)
	reportSlowLeader(c)
	slow := c.nodes["a"].Shard(1)

	// Only c knows that a is slow.
	for voter, want := range map[string]bool{"b": true, "c": false} {
		request := &raft.RequestPreVoteRequest{RPCHeader: slow.header(), Term: slow.Term() + 1, LastLogTerm: slow.Term(), LastLogIndex: slow.raft.LastIndex()}
		var response raft.RequestPreVoteResponse
		if err := slow.trans.RequestPreVote(raft.ServerID(voter), raft.ServerAddress(c.nodes[voter].cfg.Address), request, &response); err != nil {
			t.Fatal(err)
		}
		if response.Granted != want {
			t.Errorf("%s has granted the pre-vote: got %t, want %t", voter, response.Granted, want)
		}
	}

	if c.nodes["c"].Shard(1).shouldWaitForFasterCandidate("a", time.Now().Add(takeOverBeats*endlessHeartbeat)) {
		t.Error("the wait does not end, although no other candidate has won")
	}
}
