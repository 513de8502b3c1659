package service

import (
	"cmp"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// HasChange reports whether a state has all that a change asks for. The node that answers may be behind control's leader.
func HasChange(state *rpc.ControlState, c *rpc.ChangePlacement) bool {
	p := rpc.FindPlacement(state, c.GetName())
	if p == nil || c.GetRemove() {
		return p == nil && c.GetRemove() && state.GetCluster() != ""
	}
	regions := slices.Compact(slices.Sorted(slices.Values(c.GetRegions().GetNames())))
	rooms := slices.Compact(slices.Sorted(slices.Values(c.GetRooms().GetPatterns())))
	return has(c.Home, p.GetHome()) && has(c.Survive, p.GetSurvive()) && has(c.Voters, p.GetVoters()) && has(c.Learners, p.GetLearners()) &&
		has(c.MinShards, p.GetMinShards()) && (c.Regions == nil || slices.Equal(regions, p.GetRegions())) && (c.Rooms == nil || slices.Equal(rooms, p.GetRooms()))
}

func has[T comparable](wanted *T, is T) bool { return wanted == nil || *wanted == is }

// Splits counts how often a shard has been split in two, or is about to be.
func Splits(state *rpc.ControlState, shard uint32) (done int, pending bool) {
	halves := func(c *rpc.Cut) bool { return c.GetFrom() == shard && c.GetShare() != 0 }
	for _, c := range state.GetRoutes().GetCuts() {
		if halves(c) {
			done++
		}
	}
	return done, slices.Contains(state.GetLayout().GetSplits(), shard) || halves(state.GetLayout().GetPlanned().GetCut())
}

// MovesRooms reports whether new policies may give a room another placement than the old ones.
func MovesRooms(old, now []*rpc.Policy) bool { return !slices.Equal(choices(old), choices(now)) }

// choices returns the patterns with their placements, without the last ones, which choose what applies anyway.
func choices(policies []*rpc.Policy) (all [][2]string) {
	end := 0
	for _, p := range policies {
		if protocol.IsFeed(p.GetPattern()) {
			continue
		}
		name := cmp.Or(p.GetPlacement(), rpc.DefaultPlacement)
		if all = append(all, [2]string{p.GetPattern(), name}); name != rpc.DefaultPlacement {
			end = len(all)
		}
	}
	return all[:end]
}
