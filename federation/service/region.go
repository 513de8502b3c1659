package service

import (
	"context"
	"strings"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
)

// A Region is a region as it was read. Its methods change it, and return the record that core has
// stored. They fail with protocol.EpochChanged if its state has changed since it was read.
type Region struct {
	*region.Region

	configured Endpoints // what an operator has set; unlike Region.Endpoints, it does not fall back to the edges' URLs
	outdated   string    // names a process that is too old to make a drain wait for spare capacity; empty if there is none
}

// FindRegion returns a region of a view that was made from state.
func FindRegion(view *region.View, state *rpc.ControlState, name string) (Region, error) {
	if r := view.Region(name); r != nil {
		return Region{r, rpc.RegionOf(state, name).GetEndpoints(), withoutDrainQuota(state, name)}, nil
	}
	var names []string
	for _, r := range view.Regions {
		names = append(names, r.Name)
	}
	return Region{}, protocol.Errorf(protocol.NotFound, "unknown region %.80q; known regions: %s", name, strings.Join(names, ", "))
}

// withoutDrainQuota names an edge of a region, or a core node, that is too old to know drain quotas.
// These quotas make a drain wait until the other regions have capacity. It returns "" if all processes know them.
func withoutDrainQuota(state *rpc.ControlState, name string) string {
	for _, e := range state.GetEdges() {
		if e.GetRegion() == name && e.GetLevel() < rpc.LevelOverload {
			return "edge " + e.GetName()
		}
	}
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() && n.GetLevel() < rpc.LevelOverload {
			return "core node " + n.GetId()
		}
	}
	return ""
}

// DrainOptions are the arguments of Drain. "barrage region drain" sets all three switches. The
// admin API offers only Force.
type DrainOptions struct {
	Reason string
	// Force drains the region in spite of its obstacles.
	Force bool
	// AllowLost also drains a region that is marked as lost.
	AllowLost bool
	// Resume continues an earlier drain: a drained region is not an error, and a draining one
	// keeps its reason unless a new one is given.
	Resume bool
}

// Drain starts to move clients and leaders out of the region. The record is nil if Resume has left nothing to change.
func (r Region) Drain(ctx context.Context, core rpc.OperatorClient, o DrainOptions) (*rpc.Region, error) {
	draining := r.State == rpc.RegionDraining
	switch {
	case o.Resume && r.State == rpc.RegionDrained, o.Resume && draining && o.Reason == "":
		return nil, nil
	case draining, o.AllowLost && r.State == rpc.RegionLost: // obstacles only protect an active region
	case r.State != rpc.RegionActive:
		return nil, conflictf(RegionNotActive, "region %s is %s", r.Name, r.State)
	case len(r.Obstacles) > 0 && !o.Force:
		var reasons []string
		for _, obstacle := range r.Obstacles {
			reasons = append(reasons, obstacle.Message)
		}
		return nil, conflictf(DrainObstacles, "region %s should not be drained: %s", r.Name, strings.Join(reasons, "; "))
	case r.Failover.Missing > 0 && r.outdated != "":
		return nil, conflictf(DrainCannotWait, "a drain of %s would lock clients out: %s, and %s is too old to wait for room; "+
			"add edges in the other regions, finish the upgrade, or mark the region as lost", r.Name, r.Failover.Message, r.outdated)
	}
	return r.put(ctx, core, rpc.RegionDraining, o.Reason, r.configured)
}

// MarkDrained completes the drain of a region that has become empty.
func (r Region) MarkDrained(ctx context.Context, core rpc.OperatorClient) (*rpc.Region, error) {
	return r.put(ctx, core, rpc.RegionDrained, r.Reason, r.configured)
}

// Return returns the region to service.
func (r Region) Return(ctx context.Context, core rpc.OperatorClient, reason string) (*rpc.Region, error) {
	return r.put(ctx, core, rpc.RegionActive, reason, r.configured)
}

// MarkLost marks the region as unreachable.
func (r Region) MarkLost(ctx context.Context, core rpc.OperatorClient, reason string) (*rpc.Region, error) {
	return r.put(ctx, core, rpc.RegionLost, reason, r.configured)
}

// Endpoints are the client URLs of a region's load balancers.
type Endpoints []string

// ParseEndpoints checks that clients can use the URLs.
func ParseEndpoints(urls []string) (Endpoints, error) {
	for _, url := range urls {
		if err := transport.CheckURL(url); err != nil {
			return nil, ops.Usagef("endpoint %s", err.Error())
		}
	}
	return urls, nil
}

// SetEndpoints replaces the region's endpoints. Without any, clients connect directly to its edges.
func (r Region) SetEndpoints(ctx context.Context, core rpc.OperatorClient, endpoints Endpoints) (*rpc.Region, error) {
	return r.put(ctx, core, r.State, r.Reason, endpoints)
}

func (r Region) put(ctx context.Context, core rpc.OperatorClient, state, reason string, endpoints Endpoints) (*rpc.Region, error) {
	record := &rpc.Region{Name: r.Name, State: state, Reason: reason, Endpoints: endpoints}
	if err := callError(core.SetRegion(ctx, &rpc.PutRegion{Region: record, Expect: r.State})); err != nil {
		return nil, err
	}
	return record, nil
}

// PauseRebalancing pauses or resumes the rebalancing of clients between a region's edges.
func PauseRebalancing(ctx context.Context, core rpc.OperatorClient, name string, paused bool, reason string) error {
	return callError(core.SetRebalancing(ctx, &rpc.PauseRebalancing{Region: name, Paused: paused, Reason: reason}))
}
