package rpc

import (
	"cmp"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol"
)

// PlacementPolicies returns the list for WantedPlacement and PlacementRules: the placements' own patterns, and then the
// policies. It says nothing about a room but its placement.
func PlacementPolicies(state *ControlState) []*Policy {
	return append(PlacementPatterns(state), state.GetPolicies().GetPolicies()...)
}

// PlacementPatterns returns the room patterns of all placements. Each comes before the wider patterns that cover it.
func PlacementPatterns(state *ControlState) (all []*Policy) {
	for _, p := range state.GetPlacements() {
		for _, pattern := range p.GetRooms() {
			all = append(all, &Policy{Pattern: pattern, Placement: p.GetName()})
		}
	}

	// The most specific pattern comes first: the one with more literal characters, or else with fewer stars.
	literals := func(p *Policy) int { return len(p.Pattern) - strings.Count(p.Pattern, "*") }
	slices.SortStableFunc(all, func(a, b *Policy) int {
		return cmp.Or(cmp.Compare(literals(b), literals(a)), cmp.Compare(len(a.Pattern), len(b.Pattern)))
	})
	return all
}

// PlacementRoomsAllowed returns the error for a change with room patterns that the cluster's level would
// ignore, or nil.
func PlacementRoomsAllowed(level uint32, change *ChangePlacement) *protocol.Error {
	if change.GetRooms() == nil {
		return nil
	}
	return FeaturePlacementRooms.Require(level)
}

// CanMatchRoom reports whether a pattern matches some valid room name.
func CanMatchRoom(pattern string) bool {
	// Try each star as an empty text, and as one letter.
	return slices.ContainsFunc([]string{"", "a"}, func(star string) bool {
		_, err := protocol.CanonicalRoom(strings.ReplaceAll(pattern, "*", star))
		return err == nil
	})
}
