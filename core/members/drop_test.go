package members

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestVotersThatDoNotFollowAllowNoRemoval(t *testing.T) {
	voters := []string{"a", "b", "c", "d", "e"}
	var responded []*rpc.NodeStatus
	for _, id := range voters {
		replica := &rpc.ShardStatus{State: "follower", Leader: "a", Voters: voters}
		responded = append(responded, &rpc.NodeStatus{Node: &rpc.Node{Id: id}, Shards: []*rpc.ShardStatus{replica}})
	}
	leader := responded[0].Shards[0]
	leader.State = "leader"
	leader.NotFollowing = []string{"d", "e"}

	for id, safe := range map[string]bool{"a": false, "c": false, "d": true} {
		if err := safeToDrop(nil, responded, &rpc.RemoveNode{Id: id}, nil); (err == nil) != safe {
			t.Errorf("drop %s: got %v, want safe = %v", id, err, safe)
		}
	}
}
