package replica

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestVoteIsNotLostOnConnectionFromBeforeRestart(t *testing.T) {
	t.Parallel()
	c := three(t, steadyLeader, 1)
	followers := c.followers(1)
	candidate, voter := followers[0].Shard(1), followers[1]
	over := candidate.trans
	id, address := raft.ServerID(voter.cfg.Node), raft.ServerAddress(voter.cfg.Address)
	for name, request := range map[string]func() error{
		"pre-vote": func() error {
			return over.RequestPreVote(id, address, &raft.RequestPreVoteRequest{RPCHeader: candidate.header()}, &raft.RequestPreVoteResponse{})
		},
		"vote": func() error {
			return over.RequestVote(id, address, &raft.RequestVoteRequest{RPCHeader: candidate.header()}, &raft.RequestVoteResponse{})
		},
	} {
		if err := request(); err != nil { // leaves a connection in the pool
			t.Fatal(err)
		}
		c.stop(voter.cfg.Node)
		voter = c.must(c.restart(voter, voter.tune))
		if err := request(); err != nil {
			t.Errorf("a %s after the restart: %v", name, err)
		}
	}
}
