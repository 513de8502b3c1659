package rpc

import (
	"slices"
	"time"
)

// States of a region. A region without a decision is active.
const (
	RegionActive   = "active"
	RegionDraining = "draining"
	RegionDrained  = "drained"
	RegionLost     = "lost"
)

// MaxReplicationLag is how long a core node may need to learn of a change that the leader has
// made, for example after the node was without power.
const MaxReplicationLag = 5 * time.Second

// Hearsay is the former name of MaxReplicationLag.
//
// Deprecated: Use MaxReplicationLag.
const Hearsay = MaxReplicationLag

// RegionOf returns the operators' decision about a region, or nil if there is none.
func RegionOf(state *ControlState, name string) *Region {
	i := slices.IndexFunc(state.GetRegions(), func(r *Region) bool { return r.GetName() == name })
	if i < 0 {
		return nil
	}
	return state.GetRegions()[i]
}

// InActiveRegion reports whether clients and leaders may be in a region.
func InActiveRegion(state *ControlState, name string) bool {
	r := RegionOf(state, name)
	return r == nil || r.GetState() == RegionActive
}

// StageFor returns the stage of a filter set that is in force in a region: the last one
// that lists the region or lists no regions. It returns nil if there is none.
func StageFor(stages []*FilterStage, region string) *FilterStage {
	for _, stage := range slices.Backward(stages) {
		if len(stage.GetRegions()) == 0 || slices.Contains(stage.GetRegions(), region) {
			return stage
		}
	}
	return nil
}
