package admin

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
)

// discoveryCache allows clients and proxies to cache endpoints for 5 s. The status of
// the cluster can be that old anyway.
const discoveryCache = "public, max-age=5"

// lookEvery is how often a core node is asked whether it has received a change.
const lookEvery = 50 * time.Millisecond

type endpointsIn struct {
	Region string `query:"region" doc:"the client's region, whose edges come first; absent: the region of this process"`
}

type endpointList struct {
	Endpoints []string `json:"endpoints" doc:"client URLs (wss://…, tcps://…, quic://…, https://… for WebTransport), in the order in which to try them"`
}

// endpoints answers from the last known status, so that it works without core.
func (a *API) endpoints(_ context.Context, in *endpointsIn) (*endpointList, error) {
	s := a.cluster.Latest()
	if s.View == nil {
		return nil, noStatus(s)
	}
	urls := s.View.Endpoints(cmp.Or(in.Region, a.region), rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	if len(urls) == 0 { // clients and caches must not store an empty list
		return nil, &Problem{Status: 503, Code: "no_edge", Message: "no active region has an edge that accepts clients", Hint: "try again in a few seconds"}
	}
	return &endpointList{urls}, nil
}

// noStatus is the answer if the status of the cluster could not be read.
func noStatus(s cluster.Status) *Problem {
	return &Problem{Status: 503, Code: "unavailable", Message: s.Err.Error(), Hint: "check that the core nodes are running, and check /readyz of barrage federation"}
}

type regionList struct {
	Cluster string          `json:"cluster"`
	At      time.Time       `json:"at" doc:"when core reported this"`
	Problem string          `json:"problem,omitempty" doc:"why there is no newer status"`
	Regions []region.Region `json:"regions"`
}

func (a *API) listRegions(context.Context, *nothing) (*regionList, error) {
	s := a.cluster.Latest()
	if s.View == nil {
		return nil, noStatus(s)
	}
	out := &regionList{Cluster: s.State.GetCluster(), At: s.At, Regions: s.View.Regions}
	if s.Err != nil {
		out.Problem = s.Err.Error()
	}
	return out, nil
}

type regionIn struct {
	Region string `path:"region"`
}

func (a *API) showRegion(_ context.Context, in *regionIn) (*region.Region, error) {
	return find(a.cluster.Latest(), in.Region)
}

func find(s cluster.Status, name string) (*region.Region, error) {
	if s.View == nil {
		return nil, noStatus(s)
	}
	if r := s.View.Region(name); r != nil {
		return r, nil
	}
	var names []string
	for _, r := range s.View.Regions {
		names = append(names, r.Name)
	}
	return nil, notFound("unknown region %.80q; known regions: %s", name, strings.Join(names, ", "))
}

type drainIn struct {
	Region string `path:"region"`
	Reason string `json:"reason,omitempty" doc:"why, for people"`
	Force  bool   `json:"force,omitempty" doc:"drain it in spite of its obstacles"`
}

func (a *API) drain(ctx context.Context, in *drainIn) (*region.Region, error) {
	return a.put(ctx, in.Region, rpc.RegionDraining, in.Reason, func(r *region.Region) error {
		switch {
		case r.State != rpc.RegionActive && r.State != rpc.RegionDraining:
			return conflict("not_active", "return it to service first, then drain it again", "region %s is %s", r.Name, r.State)
		case len(r.Obstacles) == 0 || in.Force || r.State == rpc.RegionDraining:
			return nil
		}
		var why []string
		for _, o := range r.Obstacles {
			why = append(why, o.Message)
		}
		return conflict("obstacles", `clear them, or set "force": true`, "region %s should not be drained: %s", r.Name, strings.Join(why, "; "))
	})
}

type returnIn struct {
	Region string `path:"region"`
	Reason string `json:"reason,omitempty" doc:"why, for people"`
}

func (a *API) returnRegion(ctx context.Context, in *returnIn) (*region.Region, error) {
	return a.put(ctx, in.Region, rpc.RegionActive, in.Reason, nil)
}

type loseIn struct {
	Region string `path:"region"`
	Reason string `json:"reason" doc:"why, for people"`
}

func (a *API) lose(ctx context.Context, in *loseIn) (*region.Region, error) {
	return a.put(ctx, in.Region, rpc.RegionLost, in.Reason, nil)
}

// put changes a region's state, unless another user has changed it since it was read.
// It returns the region after the change.
func (a *API) put(ctx context.Context, name, state, reason string, check func(*region.Region) error) (*region.Region, error) {
	s := a.cluster.Refresh(ctx)
	if s.Err != nil {
		return nil, noStatus(s)
	}
	r, err := find(s, name)
	if err != nil {
		return nil, err
	}
	if check != nil {
		if err := check(r); err != nil {
			return nil, err
		}
	}
	return a.change(ctx, r.State, &rpc.Region{Name: name, State: state, Reason: reason, Endpoints: rpc.RegionOf(s.State, name).GetEndpoints()})
}

// change stores a region if its state is still expect.
func (a *API) change(ctx context.Context, expect string, to *rpc.Region) (*region.Region, error) {
	res, err := a.core.SetRegion(ctx, &rpc.PutRegion{Region: to, Expect: expect})
	if err := failure(res, err); err != nil {
		return nil, err
	}
	return a.changed(ctx, to.GetName(), func(now *rpc.Region) bool {
		return now.GetState() == to.GetState() && now.GetReason() == to.GetReason() && slices.Equal(now.GetEndpoints(), to.GetEndpoints())
	})
}

// changed returns a region after a change. The core node that answers may be behind the
// leader, so it waits until the change has arrived there.
func (a *API) changed(ctx context.Context, name string, arrived func(*rpc.Region) bool) (*region.Region, error) {
	for began := time.Now(); ; {
		s := a.cluster.Refresh(ctx)
		if s.Err != nil {
			return nil, &Problem{Status: 503, Code: "not_shown", Message: "the change was made, but its result cannot be read: " + s.Err.Error()}
		}
		now := rpc.RegionOf(s.State, name)
		if now == nil { // core stores nothing about a region that has always been active
			now = &rpc.Region{State: rpc.RegionActive}
		}
		if arrived(now) || time.Since(began) > rpc.Hearsay {
			return find(s, name)
		}
		select {
		case <-time.After(lookEvery):
		case <-ctx.Done():
		}
	}
}

type setEndpointsIn struct {
	Region    string   `path:"region"`
	Endpoints []string `json:"endpoints" doc:"URLs such as wss://eu.example.com; the first is tried first"`
}

func (a *API) setEndpoints(ctx context.Context, in *setEndpointsIn) (*region.Region, error) {
	for _, e := range in.Endpoints {
		if err := transport.CheckURL(e); err != nil {
			return nil, rest.Invalid("endpoint %v", err)
		}
	}
	s := a.cluster.Refresh(ctx)
	if s.Err != nil {
		return nil, noStatus(s)
	}
	r, err := find(s, in.Region)
	if err != nil {
		return nil, err
	}
	return a.change(ctx, r.State, &rpc.Region{Name: r.Name, State: r.State, Reason: r.Reason, Endpoints: in.Endpoints})
}

type setRebalancingIn struct {
	Region string `path:"region"`
	Paused *bool  `json:"paused" doc:"true pauses, false resumes"`
	Reason string `json:"reason,omitempty" doc:"why, for the audit log"`
}

func (a *API) setRebalancing(ctx context.Context, in *setRebalancingIn) (*region.Region, error) {
	if in.Paused == nil {
		return nil, rest.Invalid("set paused to true or false")
	}
	res, err := a.core.SetRebalancing(ctx, &rpc.PauseRebalancing{Region: in.Region, Paused: *in.Paused, Reason: in.Reason})
	if err := failure(res, err); err != nil {
		return nil, err
	}
	return a.changed(ctx, in.Region, func(now *rpc.Region) bool { return now.GetRebalancingPaused() == *in.Paused })
}
