package admin

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// discoveryCache allows clients and proxies to cache endpoints for 5 s. The status of
// the cluster can be that old anyway.
const discoveryCache = "public, max-age=5"

// pollInterval is how often a core node is polled for a change.
const pollInterval = 50 * time.Millisecond

type endpointsIn struct {
	Region string `query:"region" doc:"the client's region, whose edges come first; absent: the region of this process"`
}

type endpointList struct {
	Endpoints []string `json:"endpoints" doc:"client URLs (wss://…, tcps://…, quic://…, https://… for WebTransport), in the order in which to try them"`
}

// endpoints responds from the last known status, so that it works without core.
func (a *API) endpoints(_ context.Context, in *endpointsIn) (*endpointList, error) {
	s := a.cluster.Latest()
	if s.View == nil {
		return nil, noStatus(s)
	}

	clientRegion := cmp.Or(in.Region, a.region)
	urls := s.View.Endpoints(clientRegion, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	if len(urls) == 0 { // clients and caches must not store an empty list
		return nil, &Problem{Status: 503, Code: "no_edge", Message: "no region has an edge that accepts clients", Hint: "try again in a few seconds"}
	}

	// If this process reaches no core node, the edges next to it probably reach none either.
	lostCore := s.Err != nil && clientRegion == a.region
	if lostCore || s.View.SeemsPartitioned(clientRegion) {
		urls = s.View.StartElsewhere(urls, clientRegion)
	}
	return &endpointList{urls}, nil
}

// noStatus is the response if the status of the cluster could not be read.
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
	r, err := service.FindRegion(s.View, s.State, name)
	return r.Region, err
}

type drainIn struct {
	Region string `path:"region"`
	Reason string `json:"reason,omitempty" doc:"why, for people"`
	Force  bool   `json:"force,omitempty" doc:"drain it in spite of its obstacles"`
}

func (a *API) drain(ctx context.Context, in *drainIn) (*region.Region, error) {
	return a.changeRegion(ctx, in.Region, func(r service.Region) (*rpc.Region, error) {
		return r.Drain(ctx, a.core, service.DrainOptions{Reason: in.Reason, Force: in.Force})
	})
}

type returnIn struct {
	Region string `path:"region"`
	Reason string `json:"reason,omitempty" doc:"why, for people"`
}

func (a *API) returnRegion(ctx context.Context, in *returnIn) (*region.Region, error) {
	return a.changeRegion(ctx, in.Region, func(r service.Region) (*rpc.Region, error) {
		return r.Return(ctx, a.core, in.Reason)
	})
}

type loseIn struct {
	Region string `path:"region"`
	Reason string `json:"reason" doc:"why, for people"`
}

func (a *API) lose(ctx context.Context, in *loseIn) (*region.Region, error) {
	return a.changeRegion(ctx, in.Region, func(r service.Region) (*rpc.Region, error) {
		return r.MarkLost(ctx, a.core, in.Reason)
	})
}

// changeRegion reads a region, calls change, and returns the region after the change.
func (a *API) changeRegion(ctx context.Context, name string, change func(service.Region) (*rpc.Region, error)) (*region.Region, error) {
	s := a.cluster.Refresh(ctx)
	if s.Err != nil {
		return nil, noStatus(s)
	}
	r, err := service.FindRegion(s.View, s.State, name)
	if err != nil {
		return nil, err
	}

	wanted, err := change(r)
	if err != nil {
		return nil, err
	}
	return a.awaitRegion(ctx, wanted.GetName(), func(current *rpc.Region) bool {
		return current.GetState() == wanted.GetState() && current.GetReason() == wanted.GetReason() && slices.Equal(current.GetEndpoints(), wanted.GetEndpoints())
	})
}

// awaitRegion returns a region after a change. The core node that responds may be behind the
// leader, so it waits until the change has arrived there.
func (a *API) awaitRegion(ctx context.Context, name string, arrived func(*rpc.Region) bool) (*region.Region, error) {
	began := time.Now()
	for {
		s := a.cluster.Refresh(ctx)
		if s.Err != nil {
			return nil, &Problem{Status: 503, Code: "not_shown", Message: "the change was made, but its result cannot be read: " + s.Err.Error()}
		}

		current := rpc.RegionOf(s.State, name)
		if current == nil { // core stores nothing about a region that has always been active
			current = &rpc.Region{State: rpc.RegionActive}
		}
		if arrived(current) || time.Since(began) > rpc.MaxReplicationLag {
			return find(s, name)
		}

		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
		}
	}
}

type setEndpointsIn struct {
	Region    string   `path:"region"`
	Endpoints []string `json:"endpoints" doc:"URLs such as wss://eu.example.com; the first is tried first"`
}

func (a *API) setEndpoints(ctx context.Context, in *setEndpointsIn) (*region.Region, error) {
	endpoints, err := service.ParseEndpoints(in.Endpoints)
	if err != nil {
		return nil, err
	}
	return a.changeRegion(ctx, in.Region, func(r service.Region) (*rpc.Region, error) {
		return r.SetEndpoints(ctx, a.core, endpoints)
	})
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
	if err := service.PauseRebalancing(ctx, a.core, in.Region, *in.Paused, in.Reason); err != nil {
		return nil, err
	}
	return a.awaitRegion(ctx, in.Region, func(current *rpc.Region) bool { return current.GetRebalancingPaused() == *in.Paused })
}
