package api

import (
	"context"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol/cluster/headroom"
	"github.com/barrage-im/barrage/protocol/cluster/share"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// followShares keeps two tables up to date until ctx ends: each edge's fair share of its region's clients, and the
// headroom, which says whether a region's clients fit into the other regions. The beats to all edges read these tables.
// It has its own goroutine, because a beat must not wait for the control replica.
func (s *Server) followShares(ctx context.Context) {
	tick := time.NewTicker(beatEvery / 2)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var state *rpc.ControlState // shards.State does not follow the numbers of sessions
		var overdue []uint64
		s.shards.ViewControl(func(c *control.Control) {
			state = c.State()
			overdue = c.OverdueEdges()
		})

		s.shares.Store(share.New(state))
		s.headroom.Store(headroom.New(state, overdue...))
		s.activity.lapses.Observe(state, overdue, time.Now())
	}
}

// beat returns the frame that tells an edge that this node is there, with the edge's share if it has one.
func (s *Server) beat(incarnation uint64) *rpc.AttachResponse {
	if table := s.shares.Load(); table != nil {
		if own := table.Of(incarnation, rand.New(rand.NewPCG(rand.Uint64(), 0))); own != nil {
			return &rpc.AttachResponse{Frame: &rpc.AttachResponse_Share{Share: own}}
		}
	}
	return &rpc.AttachResponse{}
}

// withQuota adds an edge's drain quota to a beat or a welcome.
func withQuota(m *rpc.AttachResponse, table *headroom.Table, e *rpc.Edge) *rpc.AttachResponse {
	if table != nil {
		m.DrainQuota = table.Quota(e.GetRegion(), e.GetIncarnation(), rand.New(rand.NewPCG(rand.Uint64(), 0)))
	}
	return m
}

// SetRebalancing pauses or resumes rebalancing. It checks the level first, because older replicas would stop at the command.
func (o operatorService) SetRebalancing(ctx context.Context, req *rpc.PauseRebalancing) (*rpc.ControlResult, error) {
	if err := rpc.FeatureRebalancing.Require(o.s.shards.Control().Level()); err != nil {
		return call.Refusal(err.Code, err.Message), nil
	}
	return o.s.change(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_PauseRebalancing{PauseRebalancing: proto.CloneOf(req)}})
}
