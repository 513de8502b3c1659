package coretest

import (
	"github.com/barrage-im/barrage/protocol/rpc"
)

// CutShard has a shard carry out a cut. Its lanes are fenced until Route publishes the cut.
func (c *Core) CutShard(cut *rpc.Cut) {
	c.change(func() {
		c.cuts = append(c.cuts, cut)
		for key, l := range c.lanes {
			if key.shard != cut.GetFrom() {
				continue
			}
			if l.cut = true; cut.GetSplit() {
				child := *l
				child.held = map[string]bool{}
				c.lanes[laneKey{key.edge, cut.GetTo()}] = &child
			}
		}
	})
}

// Route publishes all cuts that were carried out, in one state.
func (c *Core) Route() {
	c.editState(func(s *rpc.ControlState) {
		for _, cut := range c.cuts[len(s.GetRoutes().GetCuts()):] {
			if s.Routes = (&rpc.Routes{First: rpc.FirstShards(s), Cuts: append(s.GetRoutes().GetCuts(), cut)}); cut.GetSplit() {
				s.Placements[0].Shards = append(s.Placements[0].Shards, cut.GetTo())
			}
		}
	})
}

// Confine lets only these regions store the rooms.
func (c *Core) Confine(regions ...string) {
	c.editState(func(s *rpc.ControlState) { s.Placements[0].Regions = regions })
}

// Generation returns the generation of an edge's lane to a shard; 0 if it has none, or a cut has ended it.
func (c *Core) Generation(edge uint64, shard uint32) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l := c.lanes[laneKey{edge, shard}]; l != nil && !l.cut {
		return l.generation
	}
	return 0
}

// fenced reports whether a cut makes a shard refuse a proposal that begins with a command. Caller holds mu.
func (c *Core) fenced(l *lane, p *rpc.Proposal, first *rpc.Command) bool {
	if p.GetFirst() != 1 {
		return l != nil && l.cut
	}
	for _, cut := range c.cuts {
		if (cut.GetFrom() == p.GetShard() || cut.GetSplit() && cut.GetTo() == p.GetShard()) && first.GetLease().GetCut() < cut.GetId() {
			return true
		}
	}
	return l != nil && l.cut && p.GetGeneration() <= l.generation
}

// checkRoute notes a fault if a command is about a room of another shard. Caller holds mu.
func (c *Core) checkRoute(shard uint32, command *rpc.Command) {
	rooms := []string{command.GetPublish().GetRoom(), command.GetReact().GetRoom(), command.GetModerate().GetRoom()}
	for _, p := range command.GetPresence().GetRooms() {
		rooms = append(rooms, p.GetRoom())
	}
	routes := &rpc.ControlState{Routes: &rpc.Routes{First: rpc.FirstShards(c.state), Cuts: c.cuts}}
	for _, room := range rooms {
		if owner, _ := rpc.ShardOf(routes, room); room != "" && owner != shard {
			c.faults = append(c.faults, "a command for "+room+" has reached another shard than the room's")
		}
	}
}

// Reactions returns the sum of a room's reactions.
func (c *Core) Reactions(name string) (sum uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.rooms[name]; r != nil {
		for _, n := range r.reactions {
			sum += n.GetCount()
		}
	}
	return sum
}
