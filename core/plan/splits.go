// Package plan decides where rooms and shards should be: which splits the policies and placements need, and which nodes
// should have each shard. It is pure. core/layout carries its decisions out.
package plan

import (
	"cmp"
	"math"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Change moves some or all room names of a shard to a placement.
type Change struct {
	Shard     uint32
	Placement string
	Split     *rpc.Cut // nil: the whole shard is reassigned. A split that creates a shard has no To yet
}

// Changes returns the changes that are needed now, the most urgent first. Each one may make others needed or needless.
func Changes(state *rpc.ControlState) (changes []Change, _ error) {
	names, err := namesByShard(state)
	if err != nil {
		return nil, err
	}

	weights := weightsOf(state)
	for _, shard := range rpc.RoomShards(state) {
		changes = append(changes, strayNames(state, shard, names[shard], weights)...)
	}

	for _, shard := range state.GetLayout().GetSplits() {
		changes = append(changes, splitOff(state, shard, 0.5))
	}

	// A placement with too few shards splits its largest one.
	for _, p := range state.GetPlacements() {
		lacksShards := len(p.GetShards()) > 0 && len(p.GetShards()) < int(p.GetMinShards())
		// Wait for rooms that are still moving to this placement, because those moves may add shards to it.
		awaitsNames := slices.ContainsFunc(changes, func(c Change) bool { return c.Placement == p.GetName() })
		if !lacksShards || awaitsNames {
			continue
		}

		total := 0.0
		for _, shard := range p.GetShards() {
			total += weights[shard]
		}
		largest := slices.MaxFunc(p.GetShards(), func(a, b uint32) int { return cmp.Compare(weights[a], weights[b]) })
		// The shards should end up equal in size. For example, a shard that must become three first splits off a third.
		parts := max(math.Round(weights[largest]/total*float64(p.GetMinShards())), 2)
		changes = append(changes, splitOff(state, largest, math.Floor(parts/2)/parts))
	}
	return changes, nil
}

// splitOff returns the change that moves a share (0 to 1) of a shard's rooms to a new shard. rpc.Cut stores the share as a
// fraction of 2^32.
func splitOff(state *rpc.ControlState, shard uint32, share float64) Change {
	return Change{shard, rpc.PlacementOf(state, shard).GetName(), &rpc.Cut{From: shard, Split: true, Share: uint32(share * (1 << 32))}}
}

// namesByShard returns samples of all names that each shard can have.
func namesByShard(state *rpc.ControlState) (map[uint32][]string, error) {
	policies := rpc.PlacementPolicies(state)
	patterns := map[string]bool{}
	for _, p := range state.GetPlacements() {
		for _, rule := range rpc.PlacementRules(policies, p.GetName()) {
			patterns[rule.GetPattern()] = true
		}
	}

	all, err := samplesWithSplits(state, patterns)
	names := map[uint32][]string{}
	for _, name := range all {
		for _, shard := range shardsLike(state, name) {
			names[shard] = append(names[shard], name)
		}
	}
	return names, err
}

// weightsOf returns each shard's share of the hashes. It is comparable only among shards with the same patterns.
func weightsOf(state *rpc.ControlState) map[uint32]float64 {
	weights := map[uint32]float64{}
	for _, shard := range rpc.FirstShards(state) {
		weights[shard] = 1
	}
	for _, split := range state.GetRoutes().GetCuts() {
		// A split by hash moves a share of the weight. One by patterns (Share is 0) moves names of every hash, so the
		// target gains the source's whole weight, and the source keeps it too.
		moved := weights[split.GetFrom()]
		if split.GetShare() != 0 {
			moved *= float64(split.GetShare()) / (1 << 32)
			weights[split.GetFrom()] -= moved
		}
		weights[split.GetTo()] += moved
	}
	return weights
}

// strayNames returns the changes for the names of a shard that belong to other placements.
func strayNames(state *rpc.ControlState, shard uint32, names []string, weights map[uint32]float64) (changes []Change) {
	policies := rpc.PlacementPolicies(state)
	wanted := map[string]bool{}
	for _, name := range names {
		wanted[rpc.WantedPlacement(policies, name)] = true
	}

	own := rpc.PlacementOf(state, shard).GetName()
	for _, p := range state.GetPlacements() {
		switch name := p.GetName(); {
		case name == own || !wanted[name]:
			// No rooms have to move to this placement.
		case !wanted[own]:
			// No rooms stay in the shard's current placement, so the whole shard is reassigned.
			return []Change{{Shard: shard, Placement: name}}
		default:
			// Only some rooms move. They go to the placement's smallest shard, or to a new one if it has none yet.
			split := &rpc.Cut{From: shard, Split: len(p.GetShards()) == 0, Rules: neededRules(rpc.PlacementRules(policies, name), names)}
			if !split.Split {
				split.To = slices.MinFunc(p.GetShards(), func(a, b uint32) int { return cmp.Compare(weights[a], weights[b]) })
			}
			changes = append(changes, Change{shard, name, split})
		}
	}
	return changes
}

// neededRules leaves out the rules that make no difference for the names. A split stays in the routes for ever, and edges
// go through its rules for each message.
func neededRules(rules []*rpc.CutRule, names []string) []*rpc.CutRule {
	needed := map[*rpc.CutRule]bool{}
	for _, name := range names {
		// The first matching rule decides. It is needed if it moves the name, or keeps a later rule from moving it.
		matches := func(r *rpc.CutRule) bool { return protocol.MatchPattern(r.GetPattern(), name) }
		i := slices.IndexFunc(rules, matches)
		if i >= 0 && slices.ContainsFunc(rules[i:], func(r *rpc.CutRule) bool { return r.GetMoves() && matches(r) }) {
			needed[rules[i]] = true
		}
	}
	return slices.DeleteFunc(rules, func(r *rpc.CutRule) bool { return !needed[r] })
}
