package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/filter/remote"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// uptakeWait is how long a push waits for the edges. They usually answer within a second or two.
const uptakeWait = 10 * time.Second

type filterList struct {
	Sets  []remote.FilterSet `json:"sets"`
	Edges []remote.Uptake    `json:"edges" doc:"one entry for each edge and set"`
}

func (a *API) listFilters(ctx context.Context, _ *nothing) (*filterList, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	return &filterList{remote.Sets(st.GetState()), remote.Uptakes(st.GetState(), "")}, nil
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
	Set     string          `json:"set"`
	Version uint64          `json:"version"`
	Mode    string          `json:"mode" enum:"mode"`
	InForce bool            `json:"in_force" doc:"all edges of the regions apply it; false: it is stored, but see edges, and later GET /v1/filters"`
	Edges   []remote.Uptake `json:"edges" doc:"empty: no edge is attached, or their state cannot be read"`
}

// pushFilter passes a bundle on. This process has no signing key; the edges check the signature.
func (a *API) pushFilter(ctx context.Context, in *pushIn) (*pushed, error) {
	m, err := bundle.ReadManifest(in.Bundle)
	switch {
	case err != nil:
		return nil, rest.Invalid("%v; make one from your word lists with barrage filter compile --key", err)
	case m.KeyID == "":
		return nil, rest.Invalid("the bundle is not signed, so edges would refuse it; compile it again with --key")
	case m.Name != in.Set:
		return nil, rest.Invalid("the bundle was made for the set %s, not %.80q", m.Name, in.Set)
	}
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	out := &pushed{Set: m.Name, Version: m.Version, Mode: cmp.Or(in.Mode, m.Mode, bundle.Enforce), Edges: []remote.Uptake{}}
	put := &rpc.PutFilter{Name: m.Name, Rooms: in.Rooms, Stage: &rpc.FilterStage{Version: m.Version, Mode: out.Mode, Regions: in.Regions, AcceptHits: in.AcceptHits}}
	res, err := remote.Send(ctx, a.core, put, in.Bundle)
	if protocol.Code(res.GetCode()) == protocol.EpochChanged {
		return nil, conflict("old_version", "compile the lists again with a higher --version", "%s", res.GetMessage())
	}
	if err := failure(res, err); err != nil {
		return nil, err
	}
	before := remote.Uptakes(st.GetState(), m.Name)
	a.await(ctx, uptakeWait, func(st *rpc.ClusterStatusResponse) bool {
		edges, known := remote.Concerned(st.GetState(), put)
		if known {
			out.Edges = append(out.Edges[:0], edges...)
		}
		return known && remote.Pending(edges, before) == 0
	})
	out.InForce = len(out.Edges) > 0 && !slices.ContainsFunc(out.Edges, func(e remote.Uptake) bool { return e.State != remote.InForce || e.Version != m.Version })
	return out, nil
}

type filterIn struct {
	Set string `path:"set"`
}

func (a *API) removeFilter(ctx context.Context, in *filterIn) (*removal, error) {
	if err := failure(a.core.DropFilter(ctx, &rpc.RemoveFilter{Name: in.Set})); err != nil {
		return nil, err
	}
	a.await(ctx, rpc.Hearsay, func(st *rpc.ClusterStatusResponse) bool { return remote.SetOf(st.GetState(), in.Set) == nil })
	return &removal{in.Set}, nil
}
