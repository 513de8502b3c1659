package admin

import (
	"context"
	"slices"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/filter/remote"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// rolloutTimeout is how long a push waits for the edges. They usually respond within a second or two.
const rolloutTimeout = 10 * time.Second

type filterList struct {
	Sets  []remote.FilterSet     `json:"sets"`
	Edges []remote.RolloutStatus `json:"edges" doc:"one entry for each edge and set"`
}

func (a *API) listFilters(ctx context.Context, _ *nothing) (*filterList, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	return &filterList{remote.Sets(st.GetState()), remote.RolloutStatuses(st.GetState(), "")}, nil
}

type pushIn struct {
	Set        string   `path:"set"`
	Bundle     []byte   `json:"bundle" doc:"made by barrage filter compile --key; up to 1.5 MB before base64. Push larger ones with barrage filter push"`
	Rooms      string   `json:"rooms,omitempty" doc:"pattern of the rooms; absent: unchanged, or all rooms for a new set"`
	Regions    []string `json:"regions,omitempty" doc:"regions for this version; absent: all"`
	Mode       string   `json:"mode,omitempty" enum:"mode" doc:"absent: the mode in the bundle"`
	AcceptHits bool     `json:"accept_hits,omitempty" doc:"apply the rules even if they match many ordinary messages"`
}

type pushed struct {
	Set     string                 `json:"set"`
	Version uint64                 `json:"version"`
	Mode    string                 `json:"mode" enum:"mode"`
	InForce bool                   `json:"in_force" doc:"all edges of the regions apply it; false: it is stored, but see edges, and later GET /v1/filters"`
	Edges   []remote.RolloutStatus `json:"edges" doc:"empty: no edge is attached, or their state cannot be read"`
}

// pushFilter passes a bundle on. This process has no signing key; the edges check the signature.
func (a *API) pushFilter(ctx context.Context, in *pushIn) (*pushed, error) {
	push, err := service.NewFilterPush(in.Set, in.Bundle, service.FilterOptions{Rooms: in.Rooms, Regions: in.Regions, Mode: in.Mode, AcceptHits: in.AcceptHits})
	if err != nil {
		return nil, err
	}
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}

	if err := push.Send(ctx, a.core); err != nil {
		return nil, err
	}

	put := push.Request
	out := &pushed{Set: in.Set, Version: put.GetStage().GetVersion(), Mode: put.GetStage().GetMode(), Edges: []remote.RolloutStatus{}}
	before := remote.RolloutStatuses(st.GetState(), in.Set)
	a.await(ctx, rolloutTimeout, func(st *rpc.ClusterStatusResponse) bool {
		edges, known := remote.Concerned(st.GetState(), put)
		if known {
			out.Edges = append(out.Edges[:0], edges...)
		}
		return known && remote.Pending(edges, before) == 0
	})

	notInForce := func(e remote.RolloutStatus) bool { return e.State != remote.InForce || e.Version != out.Version }
	out.InForce = len(out.Edges) > 0 && !slices.ContainsFunc(out.Edges, notInForce)
	return out, nil
}

type filterIn struct {
	Set string `path:"set"`
}

func (a *API) removeFilter(ctx context.Context, in *filterIn) (*removal, error) {
	if err := service.RemoveFilter(ctx, a.core, in.Set); err != nil {
		return nil, err
	}
	a.await(ctx, rpc.MaxReplicationLag, func(st *rpc.ClusterStatusResponse) bool { return remote.SetOf(st.GetState(), in.Set) == nil })
	return &removal{in.Set}, nil
}
