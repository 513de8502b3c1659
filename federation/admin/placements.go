package admin

import (
	"context"
	"net/http"
	"slices"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type placementList struct {
	Placements []service.Placement `json:"placements"`
	Plan       *service.PolicyPlan `json:"plan,omitempty" doc:"after a request with rooms: what the change does to them"`
}

func (a *API) listPlacements(ctx context.Context, _ *nothing) (*placementList, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	return &placementList{Placements: service.Placements(st)}, nil
}

type placementIn struct {
	Placement string `path:"placement"`
}

func (a *API) showPlacement(ctx context.Context, in *placementIn) (*service.Placement, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	if p := service.FindPlacement(st, in.Placement); p != nil {
		return p, nil
	}
	return nil, protocol.Errorf(protocol.NotFound, "unknown placement %.80q; GET /v1/placements lists them", in.Placement)
}

type changePlacementIn struct {
	Placement string    `path:"placement"`
	Home      *string   `json:"home,omitempty" doc:"region where the leaders should be; empty: any region"`
	Survive   *string   `json:"survive,omitempty" doc:"region: the voters are in three regions or more; zone: they are in the home region"`
	Regions   *[]string `json:"regions,omitempty" doc:"the only regions that may store its rooms; empty: all"`
	Voters    *uint32   `json:"voters,omitempty" doc:"of each shard: 3, 5 or 7; 0: every node has every shard"`
	Learners  *uint32   `json:"learners,omitempty" doc:"copies of each shard outside the home region, without a vote"`
	MinShards *uint32   `json:"min_shards,omitempty" doc:"split its shards until there are this many; they are never merged"`
	DryRun    bool      `json:"dry_run,omitempty" doc:"only check the change"`

	Rooms      *[]string `json:"rooms,omitempty" doc:"all patterns of its rooms, which keep their policies; empty: none"`
	AcceptLoss bool      `json:"accept_loss,omitempty" doc:"confirms that the new patterns end the confinement of rooms"`
}

func (in *changePlacementIn) wire() *rpc.ChangePlacement {
	c := &rpc.ChangePlacement{
		Name: in.Placement, Home: in.Home, Survive: in.Survive, Voters: in.Voters, Learners: in.Learners, MinShards: in.MinShards, DryRun: in.DryRun,
	}
	if in.Rooms != nil {
		c.Rooms, c.AcceptLoss = &rpc.PatternList{Patterns: *in.Rooms}, in.AcceptLoss
	}
	if in.Regions != nil {
		c.Regions = &rpc.RegionList{Names: *in.Regions}
	}
	return c
}

func (a *API) addPlacement(ctx context.Context, in *changePlacementIn) (*placementList, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	c := in.wire()
	plan, err := service.AddPlacement(ctx, a.core, st.GetState(), c)
	if err != nil {
		return nil, err
	}
	return a.placementsAfter(ctx, c, plan)
}

func (a *API) changePlacement(ctx context.Context, in *changePlacementIn) (*placementList, error) {
	noChange := changePlacementIn{Placement: in.Placement, DryRun: in.DryRun, AcceptLoss: in.AcceptLoss}
	if *in == noChange {
		return nil, rest.Invalid("set at least one of home, survive, regions, voters, learners, min_shards and rooms")
	}
	c := in.wire()

	// Only admins decide where data may be stored, as with policies. Operators move leaders and add capacity.
	caller, _ := ctx.Value(callerKey{}).(*access.Caller)
	needsAdmin := c.Regions != nil || c.Rooms != nil
	if needsAdmin && caller.Role < access.Admin {
		return nil, &Problem{Status: http.StatusForbidden, Code: "forbidden", Message: "changing rooms or regions requires the role admin", Hint: "ask a user with that role, or get a token with it"}
	}
	return a.setPlacement(ctx, c)
}

func (a *API) removePlacement(ctx context.Context, in *placementIn) (*placementList, error) {
	return a.setPlacement(ctx, &rpc.ChangePlacement{Name: in.Placement, Remove: true})
}

func (a *API) setPlacement(ctx context.Context, c *rpc.ChangePlacement) (*placementList, error) {
	plan, err := service.SetPlacement(ctx, a.core, c)
	if err != nil {
		return nil, err
	}
	return a.placementsAfter(ctx, c, plan)
}

// placementsAfter returns the placements once they show a change.
func (a *API) placementsAfter(ctx context.Context, c *rpc.ChangePlacement, plan *rpc.PolicyPlan) (*placementList, error) {
	list, err := a.placementsWhen(ctx, func(s *rpc.ControlState) bool { return c.GetDryRun() || service.HasChange(s, c) })
	if err != nil {
		return nil, err
	}
	list.Plan = service.OfPlan(plan)
	return list, nil
}

type splitIn struct {
	Shard uint32 `path:"shard"`
}

func (a *API) splitShard(ctx context.Context, in *splitIn) (*placementList, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	visible, err := service.SplitShard(ctx, a.core, st.GetState(), in.Shard)
	if err != nil {
		return nil, err
	}
	return a.placementsWhen(ctx, visible)
}

func (a *API) cancelSplit(ctx context.Context, in *splitIn) (*placementList, error) {
	if err := service.CancelSplit(ctx, a.core, in.Shard); err != nil {
		return nil, err
	}
	return a.placementsWhen(ctx, func(s *rpc.ControlState) bool { return !slices.Contains(s.GetLayout().GetSplits(), in.Shard) })
}

type pauseMovesIn struct {
	Paused *bool `json:"paused" doc:"true: no shard is split and no replica moves"`
}

func (a *API) pauseMoves(ctx context.Context, in *pauseMovesIn) (*placementList, error) {
	if in.Paused == nil {
		return nil, rest.Invalid("set paused to true or false")
	}
	if err := service.PauseMoves(ctx, a.core, *in.Paused); err != nil {
		return nil, err
	}
	return a.placementsWhen(ctx, func(s *rpc.ControlState) bool { return s.GetLayout().GetPaused() == *in.Paused })
}

// placementsWhen waits briefly until a change is visible in the control state, and then lists the placements.
func (a *API) placementsWhen(ctx context.Context, isVisible func(*rpc.ControlState) bool) (*placementList, error) {
	a.await(ctx, rpc.MaxReplicationLag, func(st *rpc.ClusterStatusResponse) bool { return isVisible(st.GetState()) })
	return a.listPlacements(ctx, nil)
}
