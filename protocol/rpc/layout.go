package rpc

import (
	"cmp"
	"slices"
)

// FindPlacement returns the placement of a name, or nil.
func FindPlacement(state *ControlState, name string) *Placement {
	for _, p := range state.GetPlacements() {
		if p.GetName() == name {
			return p
		}
	}
	return nil
}

// PlacementOf returns the placement that a shard belongs to; nil for control and for an unknown shard.
func PlacementOf(state *ControlState, shard uint32) *Placement {
	for _, p := range state.GetPlacements() {
		if slices.Contains(p.GetShards(), shard) {
			return p
		}
	}
	return nil
}

// RoomShards returns the numbers of all shards that contain rooms, sorted.
func RoomShards(state *ControlState) (shards []uint32) {
	for _, p := range state.GetPlacements() {
		shards = append(shards, p.GetShards()...)
	}
	slices.Sort(shards)
	return shards
}

// ReplicasOf returns the nodes of a shard. It returns nil for control, for an unknown shard, and in a cluster without a
// layout: see Holders.
func ReplicasOf(state *ControlState, shard uint32) *Replicas {
	all := state.GetLayout().GetReplicas()
	i, found := slices.BinarySearchFunc(all, shard, func(r *Replicas, id uint32) int { return cmp.Compare(r.GetShard(), id) })
	if !found {
		return nil
	}
	return all[i]
}

// Wants reports whether a node is to be a voter or a learner of the shard.
func (r *Replicas) Wants(node string) bool {
	return slices.Contains(r.GetVoters(), node) || slices.Contains(r.GetLearners(), node)
}

// Holds reports whether a node is to keep a replica of the shard for now.
func (r *Replicas) Holds(node string) bool {
	return r.Wants(node) || slices.Contains(r.GetLeaving(), node)
}

// Holders returns the nodes that have a replica of a shard, or are about to get one.
func Holders(state *ControlState, shard uint32) (nodes []*Node) {
	r := ReplicasOf(state, shard)
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() && (r == nil || r.Holds(n.GetId())) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// Work returns what remains to be done until a placement is as operators want it, or nil if nothing does.
func Work(state *ControlState, placement string) *PlacementProgress {
	layout := state.GetLayout()
	// Wish is the version of what operators want. If the progress is for another version, there is no plan for this one yet.
	if layout.GetProgress().GetWish() != layout.GetWish() {
		return &PlacementProgress{Placement: placement, Steps: []string{"planning"}}
	}
	for _, p := range layout.GetProgress().GetPlacements() {
		if p.GetPlacement() == placement {
			return p
		}
	}
	return nil
}

// VotingNodes returns the ids of the cluster's nodes that are not learners.
func VotingNodes(state *ControlState) (ids []string) {
	for _, n := range state.GetNodes() {
		if n.GetVoter() && !n.GetRemoved() {
			ids = append(ids, n.GetId())
		}
	}
	return ids
}
