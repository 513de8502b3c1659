package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// ShardsFor returns the shards that can contain a name that matches a pattern, sorted. If that is too hard to find out, it
// returns all room shards.
func ShardsFor(state *rpc.ControlState, pattern string) (shards []uint32) {
	if shard, ok := rpc.ShardOf(state, pattern); ok && !rpc.IsPattern(pattern) {
		return []uint32{shard}
	}
	// Before the first split, names are spread by hash alone, so every shard can have a match.
	if pattern == "*" || len(pattern) > rpc.MaxPattern || rpc.NewestReshard(state) == 0 {
		return rpc.RoomShards(state)
	}

	subjects := subjectsOf(pattern)
	names, err := samplesWithSplits(state, maps.Clone(subjects))
	if err != nil {
		return rpc.RoomShards(state)
	}

	for _, name := range names {
		for subject := range subjects {
			if protocol.MatchPattern(subject, name) {
				// A split strips one feed prefix before it matches a name. Adding one here makes it match exactly this
				// name.
				shards = append(shards, shardsLike(state, feedPrefix+name)...)
			}
		}
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}

var feedPrefix = protocol.FeedRoom("")

// subjectsOf translates a pattern of rooms into patterns of subjects. A subject is the name that a split matches against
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

// samplesWithSplits adds the patterns of all splits to a set, and returns its samples.
func samplesWithSplits(state *rpc.ControlState, patterns map[string]bool) ([]string, error) {
	for _, split := range state.GetRoutes().GetCuts() {
		for _, rule := range split.GetRules() {
			patterns[rule.GetPattern()] = true
		}
	}
	return samples(slices.Sorted(maps.Keys(patterns)))
}

// shardsLike returns the shards that can contain the names that a sample stands for. After a split by hash, such names
// are in both the old and the new shard.
func shardsLike(state *rpc.ControlState, sample string) []uint32 {
	candidates := map[uint32]bool{}
	for _, shard := range rpc.FirstShards(state) {
		candidates[shard] = true
	}
	for _, split := range state.GetRoutes().GetCuts() {
		if byHash := split.GetShare() != 0; candidates[split.GetFrom()] && (byHash || split.Moves(sample)) {
			candidates[split.GetTo()] = true
			if !byHash {
				delete(candidates, split.GetFrom())
			}
		}
	}
	return slices.Collect(maps.Keys(candidates))
}
