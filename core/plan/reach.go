package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// ShardsFor returns the shards that can hold a name that matches a pattern, sorted. If that is too hard to find out, it
// returns all room shards.
func ShardsFor(state *rpc.ControlState, pattern string) (shards []uint32) {
	if shard, ok := rpc.ShardOf(state, pattern); ok && !rpc.IsPattern(pattern) {
		return []uint32{shard}
	}
	// Before the first reshard, names are spread by hash alone, so every shard can have a match.
	if pattern == "*" || len(pattern) > rpc.MaxPattern || rpc.NewestReshard(state) == 0 {
		return rpc.RoomShards(state)
	}

	subjects := subjectsOf(pattern)
	names, err := samplesWithReshards(state, maps.Clone(subjects))
	if err != nil {
		return rpc.RoomShards(state)
	}

	for _, name := range names {
		for subject := range subjects {
			if protocol.MatchPattern(subject, name) {
				// A reshard strips one feed prefix before it matches a name. Adding one here makes it match exactly this
				// name.
				shards = append(shards, shardsLike(state, feedPrefix+name)...)
			}
		}
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}

var feedPrefix = protocol.FeedRoom("")

// subjectsOf translates a pattern of rooms into patterns of subjects. A subject is the name that a reshard matches against
// its rules: a room's own name, or for a moderation feed the name of its room. For example, both "eu/*" and "mod:eu/*"
// give "eu/*".
func subjectsOf(pattern string) map[string]bool {
	for strings.Contains(pattern, "**") {
		pattern = strings.ReplaceAll(pattern, "**", "*")
	}

	subjects := map[string]bool{}
	if !protocol.IsFeed(pattern) {
		subjects[pattern] = true
	}

	// Wherever the start of the pattern can match the prefix of feeds, the rest is a pattern for their rooms.
	for i := range len(pattern) {
		if protocol.MatchPattern(pattern[:i], feedPrefix) || pattern[i] == '*' && protocol.MatchPattern(pattern[:i+1], feedPrefix) {
			subjects[pattern[i:]] = true
		}
	}
	return subjects
}

// samplesWithReshards adds the patterns of all reshards to a set, and returns its samples.
func samplesWithReshards(state *rpc.ControlState, patterns map[string]bool) ([]string, error) {
	for _, reshard := range state.GetRoutes().GetCuts() {
		for _, rule := range reshard.GetRules() {
			patterns[rule.GetPattern()] = true
		}
	}
	return samples(slices.Sorted(maps.Keys(patterns)))
}

// shardsLike returns the shards that can hold the names that a sample stands for. After a split by hash, such names are in
// both the old and the new shard.
func shardsLike(state *rpc.ControlState, sample string) []uint32 {
	holders := map[uint32]bool{}
	for _, shard := range rpc.FirstShards(state) {
		holders[shard] = true
	}
	for _, reshard := range state.GetRoutes().GetCuts() {
		if byHash := reshard.GetShare() != 0; holders[reshard.GetFrom()] && (byHash || reshard.Moves(sample)) {
			holders[reshard.GetTo()] = true
			if !byHash {
				delete(holders, reshard.GetFrom())
			}
		}
	}
	return slices.Collect(maps.Keys(holders))
}
