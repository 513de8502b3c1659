package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type placeIn struct {
	Region string `query:"region" doc:"only return those in this region"`
}

type nodeList struct {
	Nodes []region.Node `json:"nodes"`
}

func (a *API) listNodes(_ context.Context, in *placeIn) (*nodeList, error) {
	out := &nodeList{Nodes: []region.Node{}}
	return out, a.eachRegion(in.Region, func(r *region.Region) { out.Nodes = append(out.Nodes, r.Nodes...) })
}

type nodeIn struct {
	Node string `path:"node" doc:"an id from GET /v1/nodes"`
	Lost bool   `query:"lost" doc:"its data is gone for good: remove it even from room shards that have no quorum"`
}

type removal struct {
	Removed string `json:"removed"`
}

func (a *API) removeNode(ctx context.Context, in *nodeIn) (*removal, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	gone := func(st *rpc.ClusterStatusResponse) bool {
		return !service.IsMember(st.GetState(), in.Node)
	}
	if gone(st) {
		return nil, notFound("%.80q is not a member of the cluster; GET /v1/nodes lists the ids", in.Node)
	}
	if err := service.RemoveNode(ctx, a.core, in.Node, in.Lost); err != nil {
		return nil, err
	}
	a.await(ctx, rpc.MaxReplicationLag, gone)
	return &removal{in.Node}, nil
}

type edgeList struct {
	Edges []region.Edge `json:"edges"`
}

func (a *API) listEdges(_ context.Context, in *placeIn) (*edgeList, error) {
	out := &edgeList{Edges: []region.Edge{}}
	return out, a.eachRegion(in.Region, func(r *region.Region) { out.Edges = append(out.Edges, r.Edges...) })
}

// eachRegion calls do for every region, or only for the given one.
func (a *API) eachRegion(name string, do func(*region.Region)) error {
	s := a.cluster.Latest()
	if s.View == nil {
		return noStatus(s)
	}
	if name != "" {
		r, err := find(s, name)
		if err == nil {
			do(r)
		}
		return err
	}
	for i := range s.View.Regions {
		do(&s.View.Regions[i])
	}
	return nil
}

type shardList struct {
	Shards []region.Shard `json:"shards"`
}

func (a *API) listShards(context.Context, *nothing) (*shardList, error) {
	s := a.cluster.Latest()
	if s.View == nil {
		return nil, noStatus(s)
	}
	return &shardList{s.View.Shards}, nil
}

type transferIn struct {
	Shard uint32 `path:"shard" doc:"0: control"`
	Node  string `json:"node,omitempty" doc:"node that should lead it; empty: any other voter"`
}

type leadership struct {
	Shard  uint32 `json:"shard"`
	Leader string `json:"leader" doc:"node that leads it now; empty: an election is running"`
}

func (a *API) transfer(ctx context.Context, in *transferIn) (*leadership, error) {
	if err := service.TransferLeader(ctx, a.core, in.Shard, in.Node); err != nil {
		return nil, err
	}
	out := &leadership{Shard: in.Shard}
	if s := a.cluster.Refresh(ctx); s.View != nil {
		for _, shard := range s.View.Shards {
			if shard.Shard == in.Shard {
				out.Leader = shard.Leader
			}
		}
	}
	return out, nil
}
