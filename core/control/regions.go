package control

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
)

// MaxRegions bounds the regions with a record, and those that a filter stage may name. It is several times as many as
// a fleet has.
const MaxRegions = 64

func (c *Control) findRegion(name string) (int, bool) {
	return slices.BinarySearchFunc(c.regions, name, func(r *rpc.Region, n string) int { return cmp.Compare(r.Name, n) })
}

// putRegion changes the state of a region.
func (c *Control) putRegion(actor string, in *rpc.PutRegion) *protocol.Error {
	if err := checkRegion(in.GetRegion()); err != nil {
		return err
	}

	next := &rpc.Region{Name: in.Region.Name, State: in.Region.State, Endpoints: in.Region.Endpoints, Reason: in.Region.Reason, SinceMs: c.WallTimeMS()}
	old, err := c.region(next.Name)
	if err != nil && !c.leavesServiceAfterLapse(in) {
		return err
	}
	old = cmp.Or(old, &rpc.Region{Name: next.Name, State: rpc.RegionActive})

	// Clear the pause of a region without nodes and edges, so that the pause does not prevent deleting its record.
	next.RebalancingPaused = old.RebalancingPaused && slices.Contains(c.populatedRegions(), next.Name)
	if next.State == old.State {
		next.SinceMs = old.SinceMs
	}

	// A region goes from draining to drained without an operator's decision.
	finishedDraining := in.Expect == rpc.RegionDraining && old.State == rpc.RegionDrained
	asExpected := in.Expect == "" || in.Expect == old.State || finishedDraining
	switch {
	case !asExpected:
		return protocol.Errorf(protocol.EpochChanged, "region %s is %s, not %.80s: another operator has changed it; check its state before you try again", next.Name, old.State, in.Expect)
	case old.State == rpc.RegionActive && next.State != rpc.RegionActive && !c.otherActiveRegion(next.Name, c.populatedRegions()):
		return protocol.Errorf(protocol.Forbidden,
			"%s is the last active region, so its clients could not reconnect anywhere: return another region to service first", next.Name)
	case proto.Equal(old, next):
		return nil
	}

	if err := c.storeRegion(next); err != nil {
		return err
	}
	if next.State != old.State {
		c.noteRegionChange(next, old.State)
	}
	c.record(actor, "put_region", describeRegion(next))
	return nil
}

// leavesServiceAfterLapse reports whether a command may apply to a region that control does not know. Control forgets a
// region with its last edge, but status still lists it. The name is no typing error, because the caller has read its state.
func (c *Control) leavesServiceAfterLapse(in *rpc.PutRegion) bool {
	return c.Level() >= addition.LevelLapsedRegions && in.Expect == rpc.RegionActive && in.Region.State != rpc.RegionActive
}

// region returns the record of a region, or what a region without one counts as.
func (c *Control) region(name string) (*rpc.Region, *protocol.Error) {
	if i, ok := c.findRegion(name); ok {
		return c.regions[i], nil
	}
	if known := c.populatedRegions(); !slices.Contains(known, name) { // probably a typing error
		return nil, protocol.Errorf(protocol.NotFound, "unknown region %.80q; known regions: %s", name, strings.Join(known, " "))
	}
	return &rpc.Region{Name: name, State: rpc.RegionActive}, nil
}

// storeRegion stores a changed region. A record that says only that a region is active is not kept. Otherwise it
// would count against MaxRegions, and stay in every list long after the region was removed. The audit log still has
// the change.
func (c *Control) storeRegion(next *rpc.Region) *protocol.Error {
	i, ok := c.findRegion(next.Name)
	kept := next.State != rpc.RegionActive || len(next.Endpoints) > 0 || next.Reason != "" || next.RebalancingPaused
	switch {
	case ok && kept:
		c.regions[i] = next
	case ok:
		c.regions = slices.Delete(c.regions, i, i+1)
	case len(c.regions) >= MaxRegions:
		return protocol.Errorf(protocol.Overloaded,
			"%d regions have a record, which is the limit: make one of them active, without endpoints and reason, to delete its record", MaxRegions)
	default:
		c.regions = slices.Insert(c.regions, i, next)
	}

	if kept {
		c.putMessage(regionKey(next.Name), next)
	} else {
		c.batch.Delete(regionKey(next.Name))
	}
	return nil
}

// pauseRebalancing pauses or resumes rebalancing in a region.
func (c *Control) pauseRebalancing(actor string, in *rpc.PauseRebalancing) *protocol.Error {
	if err := rpc.FeatureRebalancing.Require(c.Level()); err != nil {
		return err
	}
	if tooLong(in.GetReason()) {
		return protocol.Errorf(protocol.BadArgument, "the reason must have at most %d bytes", maxText)
	}

	old, err := c.region(in.GetRegion())
	if err != nil || old.RebalancingPaused == in.Paused {
		return err
	}

	next := proto.CloneOf(old)
	next.RebalancingPaused = in.Paused
	if err := c.storeRegion(next); err != nil {
		return err
	}

	action := "resume_rebalancing"
	if in.Paused {
		action = "pause_rebalancing"
	}
	c.record(actor, action, strings.TrimSuffix(in.Region+": "+in.Reason, ": "))
	return nil
}

// checkRegion returns the errors of a region that do not depend on the state.
func checkRegion(r *rpc.Region) *protocol.Error {
	switch {
	case r.GetName() == "" || tooLong(r.Name, r.Reason):
		return protocol.Errorf(protocol.BadArgument, "a region needs a name; the name and the reason must have at most %d bytes each", maxText)
	case !slices.Contains([]string{rpc.RegionActive, rpc.RegionDraining, rpc.RegionDrained, rpc.RegionLost}, r.State):
		return protocol.Errorf(protocol.BadArgument, "state %.80q: use %s, %s, %s or %s",
			r.State, rpc.RegionActive, rpc.RegionDraining, rpc.RegionDrained, rpc.RegionLost)
	case tooLong(r.Endpoints...) || len(r.Endpoints) > maxEndpoints:
		return protocol.Errorf(protocol.BadArgument, "a region may have at most %d endpoints of %d bytes each", maxEndpoints, maxText)
	}
	return nil
}

// otherActiveRegion reports whether another region is active and has a node or an edge.
func (c *Control) otherActiveRegion(name string, known []string) bool {
	return slices.ContainsFunc(known, func(other string) bool {
		i, ok := c.findRegion(other)
		return other != name && (!ok || c.regions[i].State == rpc.RegionActive)
	})
}

// populatedRegions returns the regions that have a node or an edge.
func (c *Control) populatedRegions() []string {
	var all []string
	for _, n := range c.nodes {
		if !n.Removed {
			all = append(all, n.Region)
		}
	}
	for _, e := range c.edges {
		all = append(all, e.Region)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// describeRegion returns the text for the audit log.
func describeRegion(r *rpc.Region) string {
	d := fmt.Sprintf("%s is %s", r.Name, r.State)
	if r.Reason != "" {
		d += ": " + r.Reason
	}
	if len(r.Endpoints) > 0 {
		d += ", at " + strings.Join(r.Endpoints, " ")
	}
	return d
}

func regionKey(name string) []byte { return append([]byte{keyRegion}, name...) }
