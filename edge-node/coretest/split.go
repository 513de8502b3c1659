package coretest

import (
	"maps"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Split has a shard carry out a split or a reassignment. Its lanes are fenced until Route publishes the change.
func (c *Core) Split(split *rpc.Cut) {
	c.change(func() {
		from := c.shards[split.GetFrom()]
		c.raiseLevel(from)
		// The split itself will be the entry c.index+1, so a new shard's log begins with the one after it.
		command := &rpc.CutShard{Cut: split, FirstIndex: c.index + 2, Members: []*rpc.ShardMember{{Voter: true}}}
		mustSucceed(c.applyAsLeader(from, &rpc.Command{Op: &rpc.Command_CutShard{CutShard: command}}))
		if from.LastSplit() != split.GetId() {
			panic("coretest: a shard cannot reassign rooms that exist; use a split")
		}
		if split.GetSplit() {
			parent, child := from.split(split)
			c.shards[from.id], c.shards[split.GetTo()] = loadShard(from.id, parent), loadShard(split.GetTo(), child)
		}
		c.splits = append(c.splits, split)
		maps.DeleteFunc(c.generations, func(key laneKey, _ uint64) bool { return key.shard == from.id })
	})
}

// Route publishes all splits that were carried out, in one state.
func (c *Core) Route() {
	c.editState(func(s *rpc.ControlState) {
		for _, split := range c.splits[len(s.GetRoutes().GetCuts()):] {
			s.Routes = &rpc.Routes{First: rpc.FirstShards(s), Cuts: append(s.GetRoutes().GetCuts(), split)}
			if split.GetSplit() {
				s.Placements[0].Shards = append(s.Placements[0].Shards, split.GetTo())
			}
		}
	})
}

// Confine lets only these regions store the rooms.
func (c *Core) Confine(regions ...string) {
	c.editState(func(s *rpc.ControlState) { s.Placements[0].Regions = regions })
}

// Generation returns the generation of an edge's lane to a shard; 0 if it has none, or a split has ended it.
func (c *Core) Generation(edge uint64, shard uint32) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.generations[laneKey{edge, shard}]
}

// shardOf returns the shard that has a room, even if its route is not published yet. Caller holds mu.
func (c *Core) shardOf(name string) *shard {
	id, _ := rpc.ShardOf(&rpc.ControlState{Routes: &rpc.Routes{First: rpc.FirstShards(c.state), Cuts: c.splits}}, name)
	return c.shards[id]
}
