package problem

import (
	"slices"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// CoreNodeSource begins the source of a core node's problems.
const CoreNodeSource = "core node "

// blameSlowNodes names each slow core node once, and removes what it causes on healthy ones.
func (l *list) blameSlowNodes(st *rpc.ClusterStatusResponse) {
	slow := map[string]bool{}
	named := map[string]bool{}
	for _, item := range *l {
		slow[item.Source] = slow[item.Source] || item.Kind == CoreNodeSlow
		// A node that has just stopped looks slow to its peers.
		named[item.Source] = named[item.Source] || item.Kind == ReplicaMissing
	}

	victims := map[string]bool{}
	for _, node := range st.GetNodes() {
		source := CoreNodeSource + node.GetNode().GetId()
		victims[source] = !slow[source] && troubledOnlyBy(slow, node)
	}

	kept := list{}
	for _, item := range *l {
		if item.Kind == ReplicaBehind && victims[item.Source] {
			continue
		}

		// Each peer reports a slow node, with slightly different figures.
		if item.Kind == CoreNodeSlow {
			if named[item.Source] {
				continue
			}
			named[item.Source] = true
		}
		kept = append(kept, item)
	}
	*l = kept
}

// troubledOnlyBy reports whether a node has problems under slow leaders, and none under healthy ones.
func troubledOnlyBy(slow map[string]bool, node *rpc.NodeStatus) bool {
	hasProblem := func(underSlowLeader bool) bool {
		return slices.ContainsFunc(node.GetShards(), func(shard *rpc.ShardStatus) bool {
			return shard.GetProblem() != "" && shard.GetLeader() != "" && slow[CoreNodeSource+shard.GetLeader()] == underSlowLeader
		})
	}
	return hasProblem(true) && !hasProblem(false)
}

// excuseFollowers removes a node's complaint that it reaches no leader, if the leader is missing, down or slow. Each of
// these has an item of its own.
func (l *list) excuseFollowers(st *rpc.ClusterStatusResponse) {
	works := func(leader string) bool {
		isSlow := slices.ContainsFunc(*l, func(item Item) bool { return item.Kind == CoreNodeSlow && item.Source == CoreNodeSource+leader })
		return survey.Node(st.GetNodes(), leader) != nil && !isSlow
	}

	isLed := map[uint32]bool{}
	allAreLed := true
	for _, shard := range rpc.AllShards(st.GetState(), st.GetNodes()) {
		isLed[shard.GetShard()] = works(shard.GetLeader())
		allAreLed = allAreLed && isLed[shard.GetShard()]
	}
	if allAreLed {
		return
	}

	// While elections are running, the winners of the first ones may not have reached all nodes yet.
	withQuorum, _ := splitByQuorum(st)
	electing := slices.ContainsFunc(withQuorum, func(shard *rpc.ShardStatus) bool { return shard.GetLeader() == "" })

	for _, node := range st.GetNodes() {
		missesWorkingLeader := slices.ContainsFunc(node.GetShards(), func(shard *rpc.ShardStatus) bool {
			return shard.GetLeader() == "" && isLed[shard.GetShard()]
		})
		if electing || !missesWorkingLeader {
			source := CoreNodeSource + node.GetNode().GetId()
			*l = slices.DeleteFunc(*l, func(item Item) bool { return item.Kind == CoreHasNoLeader && item.Source == source })
		}
	}
}

// blameBadLinks removes what a node suffers from a bad link to a leader. The link has an item of its own.
func (l *list) blameBadLinks(st *rpc.ClusterStatusResponse, badLinks survey.Links) {
	shards := rpc.AllShards(st.GetState(), st.GetNodes())
	for _, node := range st.GetNodes() {
		id := node.GetNode().GetId()
		if !slices.ContainsFunc(shards, func(shard *rpc.ShardStatus) bool { return badLinks.Between(id, shard.GetLeader()) }) {
			continue
		}

		*l = slices.DeleteFunc(*l, func(item Item) bool {
			return item.Source == CoreNodeSource+id && (item.Kind == CoreHasNoLeader || item.Kind == ReplicaBehind)
		})
	}
}
