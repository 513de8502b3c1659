package plan

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Samples returns one example name for each group of rooms or moderation feeds that the patterns and the routes treat
// alike. It maps each name to the shards that can have rooms of its group. The error is ErrTooComplex.
func Samples(state *rpc.ControlState, patterns []string) (map[string][]uint32, error) {
	set := map[string]bool{"*": true, feedPrefix + "*": true}
	for _, pattern := range patterns {
		set[pattern] = true
	}
	for _, split := range state.GetRoutes().GetCuts() {
		for _, rule := range split.GetRules() {
			set[feedPrefix+rule.GetPattern()] = true
		}
	}

	names, err := samplesWithSplits(state, set)
	all := map[string][]uint32{}
	for _, name := range names {
		all[name] = shardsLike(state, name)
	}
	return all, err
}

// checkOverlaps returns an error if a placement's pattern matches rooms that another pattern or policy assigns to a
// different placement, because one of the two would be ignored. A strictly narrower pattern is allowed, as a deliberate
// exception.
func checkOverlaps(state *rpc.ControlState) error {
	placementPatterns := rpc.PlacementPatterns(state)
	if len(placementPatterns) == 0 {
		return nil
	}

	assignments := slices.DeleteFunc(rpc.PlacementPolicies(state), func(p *rpc.Policy) bool { return p.GetPlacement() == "" || protocol.IsFeed(p.GetPattern()) })
	var patterns []string
	for _, p := range assignments {
		patterns = append(patterns, p.GetPattern())
	}

	names, err := samples(patterns)
	for _, name := range names {
		winner := rpc.MatchPolicy(placementPatterns, name)
		if winner == nil {
			continue
		}

		for i, p := range assignments {
			if p.GetPlacement() == winner.GetPlacement() || !protocol.MatchPattern(p.GetPattern(), name) || narrower(winner.GetPattern(), p.GetPattern()) {
				continue
			}

			// The list begins with the placements' patterns, and the policies follow.
			kind := "policy"
			if i < len(placementPatterns) {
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
