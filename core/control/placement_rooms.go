package control

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxRoomPatterns bounds the patterns of one placement. Each may become a rule that edges check for every message.
const maxRoomPatterns = 100

// roomPatterns returns the patterns of a placement as they are stored.
func roomPatterns(patterns []string) ([]string, *protocol.Error) {
	if len(patterns) > maxRoomPatterns {
		return nil, protocol.Errorf(protocol.BadArgument, "%d room patterns; the limit is %d", len(patterns), maxRoomPatterns)
	}
	for _, pattern := range patterns {
		switch {
		case pattern == "" || len(pattern) > rpc.MaxPattern:
			return nil, protocol.Errorf(protocol.BadArgument, "rooms %.80q: a pattern must have 1 to %d bytes", pattern, rpc.MaxPattern)
		case strings.Contains(pattern, "**"):
			return nil, protocol.Errorf(protocol.BadArgument, "rooms %q: use a single *, which matches any characters", pattern)
		case protocol.IsFeed(pattern):
			return nil, protocol.Errorf(protocol.BadArgument, "rooms %q: a moderation feed is stored where its room is; give the room's pattern", pattern)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(patterns))), nil
}

// Basis returns a hash of all that decides the policy and the regions of a room. A command carries the basis of its plan,
// because two changes that are each harmless can together end a confinement. Replicas compare it, so it must never
// be computed differently.
func Basis(state *rpc.ControlState) uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, state.GetPolicies().GetVersion())
	for _, p := range state.GetPlacements() {
		if len(p.GetRooms())+len(p.GetRegions()) > 0 {
			fmt.Fprintf(h, " %x %x %x", p.GetName(), p.GetRooms(), p.GetRegions())
		}
	}
	return h.Sum64()
}

func checkBasis(state *rpc.ControlState, basis uint64) *protocol.Error {
	if basis == 0 || state.GetLevel() < rpc.LevelPlacementRooms || basis == Basis(state) {
		return nil
	}
	return protocol.Errorf(protocol.Unavailable, "the placements or policies changed while this change was being checked, so it was not made: try again")
}

// acceptedNote is for the audit record of a change that an operator has confirmed.
func acceptedNote(level uint32, accepted bool) string {
	if accepted && level >= rpc.LevelPolicyVersions {
		return " (loss accepted)"
	}
	return ""
}
