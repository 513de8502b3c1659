package plan

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Samples returns names that stand for all rooms and moderation feeds, as far as some patterns and the routes tell them
// apart. Each comes with the shards that can have such rooms. The error is ErrTooComplex.
func Samples(state *rpc.ControlState, patterns []string) (map[string][]uint32, error) {
	set := map[string]bool{"*": true, feedPrefix + "*": true}
	for _, pattern := range patterns {
		set[pattern] = true
	}
	for _, reshard := range state.GetRoutes().GetCuts() {
		for _, rule := range reshard.GetRules() {
			set[feedPrefix+rule.GetPattern()] = true
		}
	}

	names, err := samplesWithReshards(state, set)
	all := map[string][]uint32{}
	for _, name := range names {
		all[name] = shardsLike(state, name)
	}
	return all, err
}

// checkOverlaps rejects a placement's pattern that takes rooms for which another placement is named, unless it is an
// exception from a wider pattern. Otherwise one of the two would be ignored.
func checkOverlaps(state *rpc.ControlState) error {
	own := rpc.PlacementPatterns(state)
	if len(own) == 0 {
		return nil
	}

	named := slices.DeleteFunc(rpc.PlacementPolicies(state), func(p *rpc.Policy) bool { return p.GetPlacement() == "" || protocol.IsFeed(p.GetPattern()) })
	var patterns []string
	for _, p := range named {
		patterns = append(patterns, p.GetPattern())
	}

	names, err := samples(patterns)
	for _, name := range names {
		winner := rpc.MatchPolicy(own, name)
		if winner == nil {
			continue
		}

		for i, p := range named {
			if p.GetPlacement() == winner.GetPlacement() || !protocol.MatchPattern(p.GetPattern(), name) || narrower(winner.GetPattern(), p.GetPattern()) {
				continue
			}

			kind := "policy"
			if i < len(own) {
				kind = "pattern"
			}
			return fmt.Errorf("the pattern %q of the placement %s overlaps the %s %q, which chooses the placement %s: remove one of the two choices, or add a narrower pattern with barrage placement set --rooms",
				winner.GetPattern(), winner.GetPlacement(), kind, p.GetPattern(), p.GetPlacement())
		}
	}
	return err
}

// narrower reports whether the pattern b matches all names that a matches, and more.
func narrower(a, b string) bool { return protocol.MatchPattern(b, a) && !protocol.MatchPattern(a, b) }
