package survey

import (
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// WorkingVoters returns the voters that a shard can count on. Everything that asks whether a node may be lost, stopped or
// removed must count with it. shard is an element of rpc.AllShards, and nodes are the nodes that have responded.
//
// A response alone proves little: a node that the leader cannot reach still responds, but it commits nothing. So if the leader
// has responded, only the voters that follow it count. Otherwise all count that could vote in an election.
func WorkingVoters(shard *rpc.ShardStatus, nodes []*rpc.NodeStatus) []string {
	// An election may need new connections, which a node with an expired certificate cannot have.
	voters := slices.DeleteFunc(ableVoters(shard, nodes), func(id string) bool { return Node(nodes, id).GetCertificateExpired() })
	if shard.GetState() != "leader" {
		return voters
	}

	return slices.DeleteFunc(voters, func(id string) bool {
		// A candidate has stopped hearing the leader. With a leader of 0.5.0 or older, that is the only evidence.
		isCandidate := replicaOf(Node(nodes, id), shard.GetShard()).GetState() == "candidate"
		return isCandidate || slices.Contains(shard.GetNotFollowing(), id)
	})
}

// HasQuorum reports whether the nodes that have responded could elect a leader of a shard. If so, the shard needs no recovery.
func HasQuorum(shard *rpc.ShardStatus, nodes []*rpc.NodeStatus) bool {
	return len(ableVoters(shard, nodes)) > len(shard.GetVoters())/2
}

// HasLeader reports whether a shard's leader has responded, and still leads. Followers name a dead leader until they time out.
func HasLeader(shard *rpc.ShardStatus, nodes []*rpc.NodeStatus) bool {
	leader := shard.GetLeader()
	return leader != "" && replicaOf(Node(nodes, leader), shard.GetShard()).GetLeader() == leader
}

// HasVote reports whether a node's own replica of a shard is complete and knows that it votes. node may be nil.
func HasVote(node *rpc.NodeStatus, shard uint32) bool {
	replica := replicaOf(node, shard)
	return !replica.GetAbstains() && replica.GetState() != "stopped" && slices.Contains(replica.GetVoters(), node.GetNode().GetId())
}

// ableVoters returns the voters of a shard that have responded and could vote in an election.
func ableVoters(shard *rpc.ShardStatus, nodes []*rpc.NodeStatus) (ids []string) {
	for _, id := range shard.GetVoters() {
		if HasVote(Node(nodes, id), shard.GetShard()) {
			ids = append(ids, id)
		}
	}
	return ids
}

// replicaOf returns a node's own report of a shard, or nil. node may be nil.
func replicaOf(node *rpc.NodeStatus, shard uint32) *rpc.ShardStatus {
	for _, replica := range node.GetShards() {
		if replica.GetShard() == shard {
			return replica
		}
	}
	return nil
}
