package shards

import (
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// The priority of a node as the leader of a shard: first by its region, then by its version.
const (
	priorityNone = 0 // the region is being drained or is lost, the node is unknown, or the shard is to leave it
	priorityAny  = 2 // the region is active
	priorityHome = 4 // the region is active, and is the home of the shard's placement
	// priorityNewVersion is added for a version that counts a shard's time itself. The first release uses the wall
	// clock, so a shard that it leads follows a clock that jumps.
	priorityNewVersion = 1
)

// LeaderPriority is for replica.Config. It keeps leaders out of regions that are not active, and in the home region
// of their placement while that region is active. With two versions, it prefers the newer one.
func (s *Set) LeaderPriority(shard uint32, node string) int {
	return leaderPriority(s.State(), shard, node)
}

func leaderPriority(state *rpc.ControlState, shard uint32, node string) int {
	n := NodeOf(state, node)
	if n == nil || !rpc.InActiveRegion(state, n.GetRegion()) {
		return priorityNone
	}
	if r := rpc.ReplicasOf(state, shard); r != nil && !slices.Contains(r.GetVoters(), node) {
		return priorityNone
	}
	priority := priorityAny
	if n.GetRegion() == rpc.PlacementOf(state, shard).GetHome() {
		priority = priorityHome
	}
	if n.GetLevel() > 1 { // the first release reports no level
		priority += priorityNewVersion
	}
	return priority
}
