package replica

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// withoutElections starts the voters a, b and c. None ever stands for election.
func withoutElections(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, func(cfg *Config) { cfg.Heartbeat = time.Hour })
	var peers []Peer
	var listeners []net.Listener
	for _, id := range []string{"a", "b", "c"} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners = append(listeners, ln)
		peers = append(peers, Peer{ID: id, Address: ln.Addr().String(), Voter: true})
	}
	for i, p := range peers {
		c.must(c.openAt(p.ID, t.TempDir(), listeners[i], func(cfg *Config) { cfg.Bootstrap = peers }))
	}
	return c
}

// askForVote requests a pre-vote and a vote for a log that is extra entries longer than any real one.
func (c *cluster) askForVote(candidate, voter string, term, extra uint64) (preVote, vote bool) {
	c.t.Helper()
	s := c.nodes[candidate].Shard(1)
	transport := shardTransport{Transport: s.trans, shard: s}
	to := Peer{ID: voter, Address: c.nodes[voter].cfg.Address}.server()

	var preResponse raft.RequestPreVoteResponse
	preRequest := &raft.RequestPreVoteRequest{RPCHeader: s.header(), Term: term, LastLogTerm: 1, LastLogIndex: maxStart + extra}
	if err := transport.RequestPreVote(to.ID, to.Address, preRequest, &preResponse); err != nil {
		c.t.Fatal(err)
	}

	var response raft.RequestVoteResponse
	request := &raft.RequestVoteRequest{RPCHeader: s.header(), Term: term, LastLogTerm: 1, LastLogIndex: maxStart + extra}
	if err := transport.RequestVote(to.ID, to.Address, request, &response); err != nil && !errors.Is(err, errAbstains) {
		c.t.Fatal(err)
	}
	return preResponse.Granted, response.Granted
}

func TestAbstainingReplicaElectsOnlyTheMostCompleteLog(t *testing.T) {
	t.Parallel()
	c := withoutElections(t)
	if err := c.nodes["a"].Shard(1).abstain("a loss of power"); err != nil {
		t.Fatal(err)
	}

	// Raft alone would grant every one of these requests.
	for i, step := range []struct {
		name      string
		candidate string
		voter     string
		entries   uint64
		want      bool
	}{
		{"c was not heard yet", "b", "a", 2, false},
		{"b has more entries", "c", "a", 1, false},
		{"b has more entries than a itself", "a", "c", 1, false},
		{"b has the most entries", "b", "a", 2, true},
		{"a has as many", "a", "c", 2, true},
	} {
		preVote, vote := c.askForVote(step.candidate, step.voter, uint64(10+i), step.entries)
		if preVote != step.want {
			t.Errorf("%s: the pre-vote is %t, want %t", step.name, preVote, step.want)
		}
		if vote != step.want {
			t.Errorf("%s: the vote is %t, want %t", step.name, vote, step.want)
		}
	}
}

func TestOnlyTheEndOfTheLeadersLogEndsAnAbstention(t *testing.T) {
	t.Parallel()
	request := func(entries int) *raft.AppendEntriesRequest {
		req := &raft.AppendEntriesRequest{PrevLogEntry: 10, LeaderCommitIndex: 1000}
		req.Leader = []byte("a") //nolint:staticcheck // see reachesLeadersLogEnd
		for i := range entries {
			req.Entries = append(req.Entries, &raft.Log{Index: uint64(11 + i), Data: []byte("entry")})
		}
		return req
	}

	if !reachesLeadersLogEnd(request(2)) {
		t.Error("a request with space for more entries does not reach the end")
	}
	if reachesLeadersLogEnd(request(appendEntries)) {
		t.Error("a full request reaches the end")
	}

	shortened := request(2)
	shorten(shortened, 1)
	if reachesLeadersLogEnd(shortened) {
		t.Error("a shortened request reaches the end")
	}
	if shortened.LeaderCommitIndex != 11 {
		t.Errorf("a request that ends at 11 commits up to %d", shortened.LeaderCommitIndex)
	}
}

func TestOnlyAReadyLeaderSpeaksForTheShard(t *testing.T) {
	t.Parallel()
	_, m := one(t, nil)
	s := m.Shard(1)

	if err := s.awaitQuorum(t.Context(), s.Term()-1, time.Now()); !errors.Is(err, ErrNotLeader) {
		t.Errorf("a quorum of an earlier term: got %v, want %v", err, ErrNotLeader)
	}

	s.leading.Store(false) // elected, but the entries of earlier leaders may not be applied yet
	if err := s.Verify(t.Context()); !errors.Is(err, ErrNotLeader) {
		t.Errorf("a read: got %v, want %v", err, ErrNotLeader)
	}
	if err := s.Transfer(t.Context(), ""); !errors.Is(err, ErrNotLeader) {
		t.Errorf("a transfer: got %v, want %v", err, ErrNotLeader)
	}

	s.elected.Store(false)
	if _, err := s.sendCommitIndex(s.Peers()[0].server()); !errors.Is(err, ErrNotLeader) {
		t.Errorf("a notice of a commit: got %v, want %v", err, ErrNotLeader)
	}
}

// A split among the refilled entries may be applied later, and its child must abstain too.
func TestAbstentionCoversTheRefilledEntries(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	s := m.Shard(1)
	c.put(1, "refilled")
	if err := s.abstain("a loss of power"); err != nil {
		t.Fatal(err)
	}

	s.endAbstention()

	if !s.abstention.covers(s.LastIndex()) {
		t.Error("the last refilled entry is not covered")
	}
	if s.abstention.covers(s.LastIndex() + 1) {
		t.Error("a new entry is covered")
	}
}
