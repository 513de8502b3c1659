package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/election"
)

// replaceSlowLeader starts an election if the leader is slow, and this node is the one to replace it.
//
// A transfer would need several steps of the slow node, over its bad links. This needs none. It is as safe as any
// election: if this node lacks entries, it loses, and a voter that has them wins the next one.
func (s *Shard) replaceSlowLeader(now time.Time) {
	leader, _, hasLeader := s.Leader()
	if !hasLeader || now.Before(s.nextTakeOver) {
		return
	}
	if to, ok := s.node.prober.replacement(s, leader); !ok || to != s.node.cfg.Node {
		return
	}

	s.log.Warn("the leader is slow; starting an election", "shard", s.id, "leader", leader)
	s.nextTakeOver = now.Add(takeOverBeats * s.node.cfg.Heartbeat)
	s.startElection()
}

// shouldCampaignInstead reports whether a candidate cannot replace a slow leader, because this voter has more entries.
// A lossy leader often leaves its followers with different logs. This voter should then stand at once, not after a
// timeout.
func (s *Shard) shouldCampaignInstead(req *raft.RequestVoteRequest) bool {
	if !req.LeadershipTransfer || req.Term <= s.Term() || req.LastLogIndex >= s.raft.LastIndex() {
		return false
	}

	leader, _, _ := s.Leader()
	followsSlowLeader := leader != s.node.cfg.Node && s.node.prober.standing(leader) >= election.Suspected

	// With more voters, the candidate may win without this one.
	return followsSlowLeader && countVoters(s.Peers()) == 3
}

func (s *Shard) startElection() {
	s.run(func(ctx context.Context) {
		// After this request, the others vote although they have a leader.
		call := raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: s.header()}, RespChan: make(chan raft.RPCResponse, 1)}
		select {
		case s.inbound <- call:
		case <-time.After(s.node.cfg.Heartbeat): // Raft is busy, and the decision is getting old
		case <-ctx.Done():
		}
	})
}

// shouldWaitForFasterCandidate reports whether a candidate should get no pre-vote yet, because it is slow. A replaced
// leader has the longest log, and would often win again. The wait is short, because a slow leader is better than none.
func (s *Shard) shouldWaitForFasterCandidate(candidate string, now time.Time) bool {
	_, replaceable := s.node.prober.replacement(s, candidate)
	return replaceable && now.Sub(s.raft.LastContact()) < takeOverBeats*s.node.cfg.Heartbeat
}

// CommitEmptyEntries waits until each shard that this node leads has committed a new entry, or has another leader. Its
// only error is that of ctx.
func (n *Node) CommitEmptyEntries(ctx context.Context) error {
	barriers := map[*Shard]raft.Future{}
	for _, s := range n.Shards() {
		if s.leading.Load() {
			barriers[s] = s.raft.Barrier(n.cfg.WriteTimeout)
		}
	}

	for s, barrier := range barriers {
		_ = s.await(ctx, barrier) // a leader that has stepped down keeps nobody waiting
	}
	return ctx.Err()
}
