package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// CheckPolicies returns an error if no splits could be planned for the policies of a state. It also rejects a policy
// without a placement that hides a later policy whose placement is confined to regions, because rooms would leave those
// regions unnoticed.
func CheckPolicies(state *rpc.ControlState) error {
	if _, err := Changes(state); err != nil {
		return err
	}
	if err := checkOverlaps(state); err != nil {
		return err
	}

	policies := slices.DeleteFunc(rpc.PlacementPolicies(state), func(p *rpc.Policy) bool { return protocol.IsFeed(p.GetPattern()) })
	regions := func(p *rpc.Policy) []string { return rpc.FindPlacement(state, p.GetPlacement()).GetRegions() }

	// The policies after the last confined one cannot take rooms from a confined one.
	for len(policies) > 0 && len(regions(policies[len(policies)-1])) == 0 {
		policies = policies[:len(policies)-1]
	}

	patterns := []string{"*"}
	for _, p := range policies {
		patterns = append(patterns, p.GetPattern())
	}

	names, err := samples(patterns)
	for _, name := range names {
		first := rpc.MatchPolicy(policies, name)
		if first == nil || first.GetPlacement() != "" {
			continue
		}

		// The room's policy names no placement. Find the first later policy that would have given it one.
		i := slices.IndexFunc(policies, func(p *rpc.Policy) bool { return p.GetPlacement() != "" && protocol.MatchPattern(p.GetPattern(), name) })
		if i >= 0 && len(regions(policies[i])) > 0 {
			return fmt.Errorf("the policy of pattern %q comes before that of %q and names no placement, so its rooms would not stay in %s: give it the placement %s, or %s if you mean that",
				first.GetPattern(), policies[i].GetPattern(), strings.Join(regions(policies[i]), ", "), policies[i].GetPlacement(), rpc.DefaultPlacement)
		}
	}
	return err
}

// Preview validates the policies with CheckPolicies, and returns what it takes to move all rooms to the placements that
// their policies name: the shards that lose rooms, the placements that gain rooms, and the number of new shards.
func Preview(state *rpc.ControlState) (*rpc.PolicyPlan, error) {
	names, err := namesByShard(state)
	if err := cmp.Or(err, CheckPolicies(state)); err != nil {
		return nil, err
	}

	plan := &rpc.PolicyPlan{}
	shards := rpc.RoomShards(state)
	policies := rpc.PlacementPolicies(state)

	// For each placement, count the shards that contain some of its rooms. Each such part may become a shard of its own.
	parts := map[string]uint32{}
	for _, shard := range shards {
		own := rpc.PlacementOf(state, shard).GetName()
		wanted := map[string]bool{}
		for _, name := range names[shard] {
			wanted[rpc.WantedPlacement(policies, name)] = true
		}
		if len(wanted) == 0 {
			wanted[own] = true // a shard that can contain no room stays in its placement
		}

		for placement := range wanted {
			parts[placement]++
			if placement != own {
				plan.Shards = append(plan.Shards, shard)
				plan.Placements = append(plan.Placements, placement)
			}
		}
	}

	// The number of new shards is what all placements need in the end, minus the shards that exist.
	for placement, n := range parts {
		plan.NewShards += max(n, rpc.FindPlacement(state, placement).GetMinShards())
	}
	plan.NewShards -= uint32(len(shards))

	slices.Sort(plan.Placements)
	plan.Shards = slices.Compact(plan.Shards)
	plan.Placements = slices.Compact(plan.Placements)
	return plan, nil
}
