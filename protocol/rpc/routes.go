package rpc

import (
	"cmp"
	"hash/fnv"
	"strings"

	"github.com/barrage-im/barrage/protocol"
)

// ShardOf returns the shard of a room. The FNV-1a hash of the room's name (64 bits), modulo the number of shards that
// the cluster was created with, selects one of those. Then each split in turn may take the name to another shard.
// ok is false if state has no room shards yet.
func ShardOf(state *ControlState, room string) (shard uint32, ok bool) {
	shard, _, ok = RouteOf(state, room)
	return shard, ok
}

// FirstShards returns the room shards that the cluster was created with.
func FirstShards(state *ControlState) []uint32 {
	if routes := state.GetRoutes(); routes != nil {
		return routes.GetFirst()
	}
	return FindPlacement(state, DefaultPlacement).GetShards()
}

// NewestReshard returns the id of the newest split of the routes, or 0. Splits are published in the order
// of their ids.
func NewestReshard(state *ControlState) uint64 {
	splits := state.GetRoutes().GetCuts()
	if len(splits) == 0 {
		return 0
	}
	return splits[len(splits)-1].GetId()
}

// NewestCut is the former name of NewestReshard: it returns the id of the newest split.
//
// Deprecated: Use NewestReshard.
func NewestCut(state *ControlState) uint64 { return NewestReshard(state) }

// Moves reports whether this split moves a room from shard c.From to shard c.To. The room must be routed to c.From.
// A moderation feed goes where its room goes.
func (c *Cut) Moves(room string) bool {
	room = withoutFeedPrefix(room)
	if c.GetShare() != 0 {
		// A split moves a share of the rooms, given as a fraction of 2^32. The id makes each split choose differently.
		return uint32(mix(hashName(room)+mix(c.GetId()))>>32) < c.GetShare()
	}
	for _, rule := range c.GetRules() {
		if protocol.MatchPattern(rule.GetPattern(), room) {
			return rule.GetMoves()
		}
	}
	return false
}

// WantedPlacement returns the name of the placement that the policies choose for a room. A moderation feed has that of
// its room, so the policies for feeds do not count.
func WantedPlacement(policies []*Policy, room string) string {
	room = withoutFeedPrefix(room)
	for _, p := range policies {
		if !protocol.IsFeed(p.GetPattern()) && protocol.MatchPattern(p.GetPattern(), room) {
			return cmp.Or(p.GetPlacement(), DefaultPlacement)
		}
	}
	return DefaultPlacement
}

// PlacementRules returns rules that move exactly the room names for which WantedPlacement returns the given placement.
func PlacementRules(policies []*Policy, placement string) (rules []*CutRule) {
	for _, p := range policies {
		if !protocol.IsFeed(p.GetPattern()) {
			rules = append(rules, &CutRule{Pattern: p.GetPattern(), Moves: cmp.Or(p.GetPlacement(), DefaultPlacement) == placement})
		}
	}
	rules = append(rules, &CutRule{Pattern: "*", Moves: placement == DefaultPlacement})

	// Drop the rules directly before the final "*" that have the same outcome as it, because they make no difference.
	for n := len(rules); n > 1 && rules[n-2].Moves == rules[n-1].Moves; n-- {
		rules = append(rules[:n-2], rules[n-1])
	}
	return rules
}

var feedPrefix = protocol.FeedRoom("")

// withoutFeedPrefix returns the room that a moderation feed belongs to. Other names are returned unchanged.
func withoutFeedPrefix(room string) string { return strings.TrimPrefix(room, feedPrefix) }

func hashName(room string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(room))
	return h.Sum64()
}

// mix is the finaliser of SplitMix64. The low bits of FNV have already chosen the first shard, and its high bits hardly
// differ between similar names.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// RouteOf is ShardOf, and also returns the id of the last split that has moved the room, or 0.
func RouteOf(state *ControlState, room string) (shard uint32, split uint64, ok bool) {
	first := FirstShards(state)
	if len(first) == 0 {
		return 0, 0, false
	}
	shard = first[hashName(room)%uint64(len(first))]
	for _, c := range state.GetRoutes().GetCuts() {
		if c.GetFrom() == shard && c.Moves(room) {
			shard, split = c.GetTo(), c.GetId()
		}
	}
	return shard, split, true
}
