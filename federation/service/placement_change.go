package service

import (
	"context"
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// AddPlacement creates a placement, or returns a conflict if state already has one of that name. It sets change.Create.
// If the change has room patterns, the plan describes their effect on rooms.
func AddPlacement(ctx context.Context, core rpc.OperatorClient, state *rpc.ControlState, change *rpc.ChangePlacement) (*rpc.PolicyPlan, error) {
	if rpc.FindPlacement(state, change.GetName()) != nil {
		return nil, conflictf(PlacementExists, "there is already a placement %s", change.GetName())
	}
	change.Create = true
	return SetPlacement(ctx, core, change)
}

// SetPlacement changes a placement. If the change has room patterns, the plan describes their effect on rooms.
// The plan is also returned if the error is the conflict Unconfirmed, so that the caller can show what would be lost.
func SetPlacement(ctx context.Context, core rpc.OperatorClient, change *rpc.ChangePlacement) (*rpc.PolicyPlan, error) {
	if change.GetRooms() != nil { // older core nodes would ignore them
		st, err := core.ClusterStatus(ctx, &rpc.StatusRequest{})
		if err != nil {
			return nil, err
		}
		if err := rpc.PlacementRoomsAllowed(st.GetState().GetLevel(), change); err != nil {
			return nil, err
		}
	}

	res, err := core.SetPlacement(ctx, change)
	return res.GetPlan(), planError(res, err)
}

// SplitShard requests a split. state is the control state from before the request. The returned
// function reports whether a later state shows the split, either pending or done.
func SplitShard(ctx context.Context, core rpc.OperatorClient, state *rpc.ControlState, shard uint32) (visible func(*rpc.ControlState) bool, err error) {
	if err := callError(core.RequestSplit(ctx, &rpc.SplitShard{Shard: shard})); err != nil {
		return nil, err
	}
	before, _ := Splits(state, shard)
	return func(later *rpc.ControlState) bool {
		done, pending := Splits(later, shard)
		return pending || done > before
	}, nil
}

// CancelSplit cancels a split that is not done yet.
func CancelSplit(ctx context.Context, core rpc.OperatorClient, shard uint32) error {
	return callError(core.RequestSplit(ctx, &rpc.SplitShard{Shard: shard, Cancel: true}))
}

// PauseMoves pauses or resumes the splits of shards and the moves of replicas, in all placements.
func PauseMoves(ctx context.Context, core rpc.OperatorClient, paused bool) error {
	return callError(core.SetLayoutPaused(ctx, &rpc.PauseLayout{Paused: paused}))
}

// HasChange reports whether a state has all that a change requests. The node that responds may be behind control's leader.
func HasChange(state *rpc.ControlState, c *rpc.ChangePlacement) bool {
	p := rpc.FindPlacement(state, c.GetName())
	if p == nil || c.GetRemove() {
		// An empty state, which has no cluster name, lacks every placement. That does not prove the removal.
		return p == nil && c.GetRemove() && state.GetCluster() != ""
	}

	regions := slices.Compact(slices.Sorted(slices.Values(c.GetRegions().GetNames())))
	rooms := slices.Compact(slices.Sorted(slices.Values(c.GetRooms().GetPatterns())))
	return has(c.Home, p.GetHome()) &&
		has(c.Survive, p.GetSurvive()) &&
		has(c.Voters, p.GetVoters()) &&
		has(c.Learners, p.GetLearners()) &&
		has(c.MinShards, p.GetMinShards()) &&
		(c.Regions == nil || slices.Equal(regions, p.GetRegions())) &&
		(c.Rooms == nil || slices.Equal(rooms, p.GetRooms()))
}

func has[T comparable](wanted *T, current T) bool { return wanted == nil || *wanted == current }

// Splits returns how often a shard has been split in two, and whether another split is requested or planned.
func Splits(state *rpc.ControlState, shard uint32) (done int, pending bool) {
	// A split with a Share moves a fraction of the names, chosen by hash. The others move names by their patterns.
	isSplit := func(c *rpc.Cut) bool { return c.GetFrom() == shard && c.GetShare() != 0 }
	for _, c := range state.GetRoutes().GetCuts() {
		if isSplit(c) {
			done++
		}
	}
	return done, slices.Contains(state.GetLayout().GetSplits(), shard) || isSplit(state.GetLayout().GetPlanned().GetCut())
}
