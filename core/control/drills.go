package control

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// drillLead is the delay before a drill begins, in milliseconds. It lets all processes hear of the drill first.
const drillLead = int64(rpc.DrillLead / time.Millisecond)

// putDrill starts a drill. It refuses one that would stop the cluster: a quorum of the voters and at least one edge
// for the clients must remain. With a layout, not every voter votes everywhere, and only Raft knows who does. Then the
// node that proposes the drill has checked the majorities: see plan.CheckDrill.
func (c *Control) putDrill(actor string, in *rpc.Drill) *protocol.Error {
	if in.GetName() == "" || tooLong(in.Name, in.Reason) {
		return protocol.Errorf(protocol.BadArgument, "a drill needs a name; the name and the reason must have at most %d bytes each", maxText)
	}

	// A duration of 0 asks to end the running drill of a link.
	if in.ForMs == 0 && rpc.IsLinkDrill(in) && c.Level() >= rpc.LevelLinkDrills {
		return c.endLinkDrill(actor, in)
	}

	if d := ms(int64(in.ForMs)); d < rpc.MinDrill || d > rpc.MaxDrill {
		return protocol.Errorf(protocol.BadArgument, "a drill must last from %v to %v, not %v", rpc.MinDrill, rpc.MaxDrill, d)
	}
	if c.drill != nil && c.time < rpc.DrillEnd(c.drill) {
		activity := fmt.Sprintf("isolating %s %s from the network", c.drill.Part, c.drill.Name)
		if rpc.IsLinkDrill(c.drill) {
			activity = fmt.Sprintf("disturbing the link between %s and %s", c.drill.Name, c.drill.Other)
		}
		return protocol.Errorf(protocol.EpochChanged, "a drill is still %s, for another %v; wait until it has ended", activity, ms(rpc.DrillEnd(c.drill)-c.time))
	}

	next := &rpc.Drill{Part: in.Part, Name: in.Name, ForMs: in.ForMs, Reason: in.Reason, BeginsMs: c.time + drillLead}
	if rpc.IsLinkDrill(in) {
		next.Other = in.Other
		next.DelayMs = in.DelayMs
		return c.putLinkDrill(actor, next)
	}

	targetExists := false
	var voters, votersLeft int
	for _, n := range c.nodes {
		if n.Removed {
			continue
		}
		hit := rpc.DrillHits(next, n.Region, rpc.PartCore, n.Id)
		targetExists = targetExists || hit
		if n.Voter {
			voters++
			if !hit && !c.regionLost(n.Region) {
				votersLeft++
			}
		}
	}

	edgesLeft := 0
	for _, e := range c.edges {
		if rpc.DrillHits(next, e.Region, rpc.PartEdge, e.Name) {
			targetExists = true
		} else if !e.Draining {
			edgesLeft++
		}
	}

	switch {
	case !slices.Contains([]string{rpc.PartRegion, rpc.PartCore, rpc.PartEdge}, next.Part):
		return protocol.Errorf(protocol.BadArgument, "part %.80q: use %s, %s or %s", next.Part, rpc.PartRegion, rpc.PartCore, rpc.PartEdge)
	case !targetExists:
		return protocol.Errorf(protocol.NotFound, "unknown %s %.80q", next.Part, next.Name)
	case c.layout == nil && votersLeft <= voters/2:
		return protocol.Errorf(protocol.Forbidden, "without %s %s, only %d of %d voting core nodes would remain. That is no majority, so every room would stop", next.Part, next.Name, votersLeft, voters)
	case next.Part != rpc.PartCore && edgesLeft == 0:
		return protocol.Errorf(protocol.Forbidden, "without %s %s, no edge would remain, so its clients could not reconnect anywhere", next.Part, next.Name)
	}

	c.beginDrill(actor, next, fmt.Sprintf("%s %s is off the network", next.Part, next.Name))
	return nil
}

// putLinkDrill starts a drill of the link between two regions.
func (c *Control) putLinkDrill(actor string, d *rpc.Drill) *protocol.Error {
	for _, region := range []string{d.Name, d.Other} {
		if !slices.Contains(c.populatedRegions(), region) {
			return protocol.Errorf(protocol.NotFound, "unknown region %.80q", region)
		}
	}

	// Older releases refuse it too, because they do not know the part.
	if err := rpc.FeatureLinkDrills.Require(c.Level()); err != nil {
		return err
	}

	delay := ms(int64(d.DelayMs))
	switch {
	case d.Name == d.Other:
		return protocol.Errorf(protocol.BadArgument, "name two different regions")
	case d.Part == rpc.PartSlow && delay <= 0, d.Part != rpc.PartSlow && delay > 0, delay > rpc.MaxDrillDelay:
		return protocol.Errorf(protocol.BadArgument, "a slow link needs a delay from 1ms to %v, and a partition has none", rpc.MaxDrillDelay)
	case c.layout == nil && !c.servesWithout(d.Name) && !c.servesWithout(d.Other): // a long delay works like a partition
		return protocol.Errorf(protocol.Forbidden, "neither without %s nor without %s would a majority of the voting core nodes and an edge remain, so every room could stop", d.Name, d.Other)
	}

	what := "is cut"
	if delay > 0 {
		what = fmt.Sprintf("is %v slower", delay)
	}
	c.beginDrill(actor, d, fmt.Sprintf("the link between %s and %s %s", d.Name, d.Other, what))
	return nil
}

// endLinkDrill shortens the running drill of a link, so that it ends now. Other drills cannot be ended, because a
// process that is off the network would not hear of it.
func (c *Control) endLinkDrill(actor string, in *rpc.Drill) *protocol.Error {
	sameLink := c.drill.GetPart() == in.Part && c.drill.Name == in.Name && c.drill.Other == in.Other
	if !sameLink || c.time >= rpc.DrillEnd(c.drill) {
		return protocol.Errorf(protocol.NotFound, "no drill of this link is running")
	}

	c.drill = proto.CloneOf(c.drill) // readers share the old one
	c.drill.BeginsMs = min(c.drill.BeginsMs, c.time)
	c.drill.ForMs = uint32(c.time - c.drill.BeginsMs)
	c.putMessage([]byte{keyDrill}, c.drill)
	c.drills.edit(c.batch, c.drill.Id, func(r *rpc.DrillRecord) { r.Drill = c.drill })
	c.record(actor, "end_drill", fmt.Sprintf("the link between %s and %s is restored after %v", in.Name, in.Other, ms(int64(c.drill.ForMs))))
	return nil
}

// servesWithout reports whether the other regions have a quorum of the voters, and an edge.
func (c *Control) servesWithout(region string) bool {
	voters, votersLeft := 0, 0
	for _, n := range c.nodes {
		if n.Voter && !n.Removed {
			voters++
			if n.Region != region && !c.regionLost(n.Region) {
				votersLeft++
			}
		}
	}
	return votersLeft > voters/2 && slices.ContainsFunc(c.edges, func(e *edge) bool { return e.Region != region && !e.Draining })
}

func (c *Control) regionLost(name string) bool {
	i, ok := c.findRegion(name)
	return ok && c.regions[i].State == rpc.RegionLost
}

func (c *Control) beginDrill(actor string, d *rpc.Drill, what string) {
	if c.Level() >= rpc.LevelDrillRecords {
		d.DayMs = c.WallTimeMS() + drillLead
		c.drills.add(c.batch, d)
	}

	c.drill = d
	c.putMessage([]byte{keyDrill}, d)

	detail := fmt.Sprintf("%s for %v", what, ms(int64(d.ForMs)))
	if d.Reason != "" {
		detail += ": " + d.Reason
	}
	c.record(actor, "put_drill", detail)
}

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
