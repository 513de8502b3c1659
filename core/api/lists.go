package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// ListRooms lists rooms by name. It fails if a shard that can have some of them cannot be reached.
func (o operatorService) ListRooms(ctx context.Context, req *rpc.ListRoomsRequest) (*rpc.ListRoomsResponse, error) {
	limit := cmp.Or(int(min(req.GetLimit(), maxRoomPage)), defaultPage)
	list := &rpc.ListRoomsRequest{Pattern: cmp.Or(req.GetPattern(), "*"), Cursor: req.GetCursor(), Limit: uint32(limit + 1)}
	rooms, err := o.s.listRooms(ctx, &rpc.ShardQuery{Query: &rpc.ShardQuery_List{List: list}})
	if len(rooms) > limit {
		return &rpc.ListRoomsResponse{Rooms: rooms[:limit], Cursor: rooms[limit-1].GetRoom()}, nil
	}
	return &rpc.ListRoomsResponse{Rooms: rooms}, err
}

// listRooms sends a query for a list to the shards that can have its rooms, and sorts these by name.
func (s *Server) listRooms(ctx context.Context, query *rpc.ShardQuery) (rooms []*rpc.RoomDetail, _ error) {
	err := s.reroute(ctx, func(state *rpc.ControlState) error {
		var asks []*shardAsk
		ids := plan.ShardsFor(state, cmp.Or(query.GetList(), query.GetNames()).GetPattern())
		if names := query.GetNames(); names != nil { // with their moderation feeds
			ids = append(ids, plan.ShardsFor(state, protocol.FeedRoom("")+names.GetPattern())...)
			slices.Sort(ids)
		}
		for _, id := range slices.Compact(ids) {
			asks = append(asks, &shardAsk{query: &rpc.ShardQuery{Shard: id, Fresh: query.GetFresh(), Query: query.GetQuery()}})
		}
		if err := s.askShards(ctx, state, asks); err != nil {
			return err
		}
		for _, a := range asks {
			rooms = append(rooms, a.answer.GetRooms()...)
		}
		return nil
	})
	slices.SortFunc(rooms, func(a, b *rpc.RoomDetail) int { return cmp.Compare(a.GetRoom(), b.GetRoom()) })
	return rooms, err
}

// LookAtRooms reads from the nearest replicas. The rooms of a shard that cannot be reached are unavailable.
func (c coreService) LookAtRooms(ctx context.Context, req *rpc.LookAtRoomsRequest) (*rpc.LookAtRoomsResponse, error) {
	if len(req.GetRooms()) > maxLookedAt {
		return nil, status.Errorf(codes.InvalidArgument, "%d rooms; the limit is %d", len(req.GetRooms()), maxLookedAt)
	}
	glances := map[string]*rpc.RoomGlance{}
	for _, name := range req.GetRooms() {
		if _, err := protocol.CanonicalRoom(name); err != nil {
			glances[name] = &rpc.RoomGlance{Code: uint32(protocol.BadRoom)}
		}
	}
	_ = c.s.reroute(ctx, func(state *rpc.ControlState) error { // what is missing afterwards is unavailable
		missing := slices.DeleteFunc(slices.Clone(req.GetRooms()), func(name string) bool { return glances[name] != nil })
		asks := byShard(state, missing, func(names []string) *rpc.ShardQuery {
			return &rpc.ShardQuery{Query: &rpc.ShardQuery_Look{Look: &rpc.LookAtRoomsRequest{Rooms: names}}}
		})
		err := c.s.askShards(ctx, state, asks)
		for _, a := range asks {
			for i, glance := range a.answer.GetGlances() {
				glances[a.rooms[i]] = glance
			}
		}
		return err
	})
	out := &rpc.LookAtRoomsResponse{}
	for _, name := range req.GetRooms() {
		out.Rooms = append(out.Rooms, cmp.Or(glances[name], &rpc.RoomGlance{Code: uint32(protocol.Unavailable)}))
	}
	return out, nil
}

// A shardAsk is a query to one shard, and its answer.
type shardAsk struct {
	query  *rpc.ShardQuery
	rooms  []string         // that the query names
	answer *rpc.ShardAnswer // nil after an error
}

// byShard makes one query for each shard of some rooms.
func byShard(state *rpc.ControlState, rooms []string, query func(rooms []string) *rpc.ShardQuery) (asks []*shardAsk) {
	names := map[uint32][]string{}
	for _, name := range rooms {
		if id, ok := rpc.ShardOf(state, name); ok {
			names[id] = append(names[id], name)
		}
	}
	for id, rooms := range names {
		a := &shardAsk{query: query(rooms), rooms: rooms}
		a.query.Shard, asks = id, append(asks, a)
	}
	return asks
}

// askShards sends queries to the nearest replicas at the same time. It returns the first error.
func (s *Server) askShards(ctx context.Context, state *rpc.ControlState, asks []*shardAsk) error {
	errs := make([]error, len(asks))
	var asking sync.WaitGroup
	for i, a := range asks {
		a.query.Cut = rpc.NewestCut(state)
		asking.Go(func() {
			errs[i] = s.atReplica(ctx, state, a.query.GetShard(), func(shard *replica.Shard) (err error) {
				a.answer, err = s.answer(ctx, shard, a.query)
				return err
			}, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
				a.answer, err = rpc.NewPeerClient(conn).QueryShard(ctx, a.query)
				return err
			})
			if errs[i] != nil {
				a.answer = nil
			}
			if code := status.Code(errs[i]); code == codes.Unavailable || code == codes.DeadlineExceeded {
				errs[i] = status.Errorf(code, "%s cannot be read, so the result would be incomplete (%s); %s",
					nameShard(state, a.query.GetShard()), status.Convert(errs[i]).Message(), withoutShard)
			}
		})
	}
	asking.Wait()
	return cmp.Or(errs...)
}

// withoutShard is the remedy if a call for many rooms needs a shard that is down.
const withoutShard = "try again when its nodes are back, or give a pattern that matches only rooms of other placements"

func nameShard(state *rpc.ControlState, id uint32) string {
	return fmt.Sprintf("shard %d of placement %s", id, rpc.PlacementOf(state, id).GetName())
}

// QueryShard answers another node from this node's replica.
func (p peerService) QueryShard(ctx context.Context, q *rpc.ShardQuery) (answer *rpc.ShardAnswer, _ error) {
	err := p.s.fenced(q.GetShard(), q.GetCut(), func(shard *replica.Shard) (err error) {
		answer, err = p.s.answer(ctx, shard, q)
		return err
	})
	return answer, err
}

func (s *Server) answer(ctx context.Context, shard *replica.Shard, q *rpc.ShardQuery) (*rpc.ShardAnswer, error) {
	if q.GetFresh() {
		if err := s.catchUp(ctx, []*replica.Shard{shard}); err != nil {
			return nil, status.Error(codes.Unavailable, err.Error())
		}
	}
	switch query := q.GetQuery().(type) {
	case *rpc.ShardQuery_List, *rpc.ShardQuery_Names:
		return s.listIn(shard, q)
	case *rpc.ShardQuery_Plan:
		return planner{s}.countHere(ctx, shard, query.Plan)
	case *rpc.ShardQuery_Wrote:
		return s.searchAuthor(ctx, shard, query.Wrote)
	case *rpc.ShardQuery_Look:
		out := &rpc.ShardAnswer{}
		for _, name := range query.Look.GetRooms() {
			info, code := infoIn(shard, name)
			out.Glances = append(out.Glances, &rpc.RoomGlance{Code: uint32(code), Epoch: info.Epoch, First: info.First, Head: info.Head, Members: info.Members})
		}
		return out, nil
	}
	return nil, status.Error(codes.InvalidArgument, "this version does not support the query")
}

func (s *Server) listIn(shard *replica.Shard, q *rpc.ShardQuery) (*rpc.ShardAnswer, error) {
	req, state := cmp.Or(q.GetList(), q.GetNames()), s.shards.State()
	if rpc.NewestCut(state) != q.GetCut() {
		return nil, errReroute
	}
	var infos []room.Info
	shards.ViewRooms(shard, func(rooms *room.Shard) {
		infos = rooms.List(req.GetCursor(), int(min(req.GetLimit(), maxRoomPage+1)), func(name string) bool {
			about, isModFeed := protocol.FeedOf(name)
			if !protocol.MatchPattern(req.GetPattern(), name) && (q.GetNames() == nil || !isModFeed || !protocol.MatchPattern(req.GetPattern(), about)) {
				return false
			}
			id, _ := rpc.ShardOf(state, name)
			return id == shard.ID() // a replica that is behind still has the rooms that a cut has taken
		})
	})
	out := &rpc.ShardAnswer{}
	for i := range infos {
		if q.GetNames() != nil {
			out.Rooms = append(out.Rooms, &rpc.RoomDetail{Room: infos[i].Room})
		} else {
			out.Rooms = append(out.Rooms, s.detail(shard, &infos[i]))
		}
	}
	return out, nil
}
