package drills

import (
	"slices"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// withoutQuorum names the shards that could not elect a leader while a drill goes on. states are those of the nodes
// that have responded. It does not look at leaders, because the drill itself causes elections.
func withoutQuorum(control *rpc.ControlState, d *rpc.Drill, states []*rpc.DrillState) (names []string) {
	var all []*rpc.NodeStatus
	for _, state := range states {
		all = append(all, state.GetStatus())
	}

	for _, shard := range rpc.AllShards(control, all) {
		couldWin := func(candidate *rpc.DrillState) bool {
			return slices.Contains(shard.GetVoters(), idOf(candidate)) && survey.HasQuorum(shard, electorate(d, candidate, states))
		}
		if !slices.ContainsFunc(states, couldWin) {
			names = append(names, survey.ShardName(shard.GetShard()))
		}
	}
	return names
}

// electorate returns the nodes that a candidate can ask for their votes during a drill, including itself.
func electorate(d *rpc.Drill, candidate *rpc.DrillState, states []*rpc.DrillState) (nodes []*rpc.NodeStatus) {
	isIsolated := func(state *rpc.DrillState) bool { return rpc.DrillHits(d, regionOf(state), rpc.PartCore, idOf(state)) }
	if isIsolated(candidate) {
		return nil
	}

	// A slow link counts as cut, as it does in the check before a drill starts.
	farRegion, isAtLink := rpc.DrillFarEnd(d, regionOf(candidate))
	for _, state := range states {
		responds := state == candidate || reaches(candidate, state) && reaches(state, candidate)
		isBehindLink := isAtLink && regionOf(state) == farRegion
		if responds && !isIsolated(state) && !isBehindLink {
			nodes = append(nodes, state.GetStatus())
		}
	}
	return nodes
}

// reaches reports whether one node gets responses from another: to its checks, and on the connection of its real requests.
func reaches(from, to *rpc.DrillState) bool {
	isTarget := func(silent *rpc.SilentPeer) bool { return silent.GetId() == idOf(to) }
	return slices.Contains(from.GetReaches(), idOf(to)) && !slices.ContainsFunc(from.GetStatus().GetSilentPeers(), isTarget)
}

func idOf(state *rpc.DrillState) string     { return state.GetStatus().GetNode().GetId() }
func regionOf(state *rpc.DrillState) string { return state.GetStatus().GetNode().GetRegion() }
