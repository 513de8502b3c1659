package room

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// edgeReactions says how far the reactions of an edge incarnation have been counted. It outlives the lane, because an
// edge that was cut off for longer than its lease still repeats its unanswered commands.
type edgeReactions struct {
	cumulative uint64 // see rpc.React
	index      uint64 // of the entry that last raised it
}

// LevelOf returns the level that a shard needs before an edge's encoded rpc.Command may enter its log.
func LevelOf(cmd []byte) uint32 {
	if c, err := parseCommand(cmd); err == nil && c.op == opReact {
		return rpc.LevelReactions
	}
	return 1
}

// react adds an edge's sums to the totals of a room. The edge has checked users and kinds.
func (s *Shard) react(l *lane, body []byte, res *rpc.Result) {
	in := &rpc.React{}
	if s.Level() < rpc.LevelReactions || proto.Unmarshal(body, in) != nil || !checkReact(in) {
		res.Code = uint32(protocol.BadCommand)
		return
	}
	s.effects.ReactCommands++
	if in.Cumulative <= s.reacted[l.edge].cumulative {
		res.Duplicate = true
		return
	}
	s.setReacted(l.edge, in.Cumulative)
	r := s.rooms[in.Room]
	if r == nil {
		res.Code = uint32(protocol.NotFound)
		return
	}
	s.touch(r)
	totals := slices.Clone(r.reactions)
	for _, c := range in.Counts {
		totals = rpc.AddReactions(totals, c.Kind, c.Count)
	}
	totals = trimReactions(totals, r.policy.Policy)
	r.reactions, r.entry.reactions = totals, totals
	var v []byte
	for _, c := range totals {
		v = binary.AppendUvarint(appendText(v, c.Kind), c.Count)
	}
	s.put(r.reactionsKey(), v)
}

func checkReact(in *rpc.React) bool {
	bad := func(c *rpc.ReactionCount) bool { return c.Count == 0 || c.Kind == "" || len(c.Kind) > protocol.MaxKind }
	return len(in.Counts) > 0 && len(in.Counts) <= rpc.MaxReactionCounts && !slices.ContainsFunc(in.Counts, bad)
}

// trimReactions enforces rpc.MaxReactionCounts. It removes the oldest kinds that the policy does not allow.
func trimReactions(totals []*rpc.ReactionCount, policy *rpc.Policy) []*rpc.ReactionCount {
	for i := 0; len(totals) > rpc.MaxReactionCounts; {
		if slices.Contains(rpc.ReactionKinds(policy), totals[i].Kind) {
			i++
		} else {
			totals = slices.Delete(totals, i, i+1)
		}
	}
	return totals
}

// setReacted stores an edge's cumulative count. At the limit, it forgets the edge that has been silent for longest.
func (s *Shard) setReacted(edge, cumulative uint64) {
	if _, known := s.reacted[edge]; !known && len(s.reacted) >= s.limits.lanes {
		oldest := slices.MinFunc(slices.Collect(maps.Keys(s.reacted)), func(a, b uint64) int {
			return cmp.Or(cmp.Compare(s.reacted[a].index, s.reacted[b].index), cmp.Compare(a, b))
		})
		delete(s.reacted, oldest)
		s.batch.Delete(laneKey(keyReacted, oldest))
	}
	s.reacted[edge] = edgeReactions{cumulative, s.index}
	s.put(laneKey(keyReacted, edge), binary.AppendUvarint(uvarint(cumulative), s.index))
}

func (r *room) reactionsKey() []byte { return append([]byte{keyReactions}, r.name...) }

func (s *Shard) loadReactions(k, v []byte) bool {
	r := s.rooms[string(k)]
	if r == nil {
		return false
	}
	f := fields{b: v}
	for len(f.b) > 0 {
		r.reactions = append(r.reactions, &rpc.ReactionCount{Kind: f.text(), Count: f.uvarint()})
	}
	return !f.bad
}

func (s *Shard) loadReacted(k, v []byte) bool {
	if len(k) != 8 {
		return false
	}
	f := fields{b: v}
	s.reacted[binary.BigEndian.Uint64(k)] = edgeReactions{f.uvarint(), f.uvarint()}
	return !f.bad
}
