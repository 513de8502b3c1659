package api

import (
	"cmp"
	"context"
	"time"

	"github.com/barrage-im/barrage/core/activity"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// activityService has the live figures of this node.
type activityService struct {
	rpc.UnimplementedActivityServer
	s     *Server
	edges activity.Edges
	rooms map[uint32]*activity.Rooms // by shard; the map never changes
}

func newActivityService(s *Server) *activityService {
	a := &activityService{s: s, rooms: map[uint32]*activity.Rooms{}}
	for _, id := range s.cfg.Shards {
		a.rooms[id] = &activity.Rooms{}
	}
	return a
}

// Report keeps the figures of an edge.
func (a *activityService) Report(_ context.Context, figures *rpc.EdgeActivity) (*rpc.ActivityKept, error) {
	return &rpc.ActivityKept{}, a.edges.Keep(figures, time.Now())
}

// Read returns the figures of the edges that report to this node, and the busiest rooms of its replicas.
func (a *activityService) Read(context.Context, *rpc.ActivityRequest) (*rpc.NodeActivity, error) {
	out := &rpc.NodeActivity{Edges: a.edges.Fresh(time.Now())}
	if err := cmp.Or(a.s.health.Ready(), a.s.members.NotJoined()); err != nil {
		out.Problem = err.Error()
	}
	for id, rooms := range a.rooms {
		if shard := a.s.shards.RoomShard(id); shard != nil {
			now, _ := shard.Time()
			out.Rooms = append(out.Rooms, rooms.Busiest(now)...)
		}
	}
	out.Rooms = rpc.Busiest(out.Rooms)
	for _, r := range out.Rooms {
		_, info, _ := a.s.info(r.GetRoom()) // a room that was dropped has no members
		r.Members = info.Members
	}
	return out, nil
}
