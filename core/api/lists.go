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

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/settings"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// ListRooms lists rooms by name. It fails if a shard that can have some of them cannot be reached.
func (o operatorService) ListRooms(ctx context.Context, req *rpc.ListRoomsRequest) (*rpc.ListRoomsResponse, error) {
	limit := cmp.Or(int(min(req.GetLimit(), maxRoomPage)), defaultPage)

	// Request one room more than the limit, to learn whether there is a next page.
	list := &rpc.ListRoomsRequest{Pattern: cmp.Or(req.GetPattern(), "*"), Cursor: req.GetCursor(), Limit: uint32(limit + 1)}
	rooms, err := o.s.listRooms(ctx, &rpc.ShardQuery{Query: &rpc.ShardQuery_List{List: list}})
	if len(rooms) > limit {
		return &rpc.ListRoomsResponse{Rooms: rooms[:limit], Cursor: rooms[limit-1].GetRoom()}, nil
	}
	return &rpc.ListRoomsResponse{Rooms: rooms}, err
}

// listRooms sends a list query to every shard that can have matching rooms, and returns the rooms sorted by name.
func (s *Server) listRooms(ctx context.Context, query *rpc.ShardQuery) (rooms []*rpc.RoomDetail, _ error) {
	err := s.reroute(ctx, func(state *rpc.ControlState) error {
		var requests []*shardRequest
		ids := plan.ShardsFor(state, cmp.Or(query.GetList(), query.GetNames()).GetPattern())
		if names := query.GetNames(); names != nil { // a query for names also covers the rooms' moderation feeds
			ids = append(ids, plan.ShardsFor(state, protocol.FeedRoom("")+names.GetPattern())...)
			slices.Sort(ids)
		}
		for _, id := range slices.Compact(ids) {
			requests = append(requests, &shardRequest{query: &rpc.ShardQuery{Shard: id, Fresh: query.GetFresh(), Query: query.GetQuery()}})
		}

		if err := s.queryShards(ctx, state, requests); err != nil {
			return err
		}
		for _, request := range requests {
			rooms = append(rooms, request.response.GetRooms()...)
		}
		return nil
	})

	slices.SortFunc(rooms, func(a, b *rpc.RoomDetail) int { return cmp.Compare(a.GetRoom(), b.GetRoom()) })
	return rooms, err
}

// LookAtRooms returns a short summary (a glance) of each room, from the nearest replicas. The rooms of a shard that
// cannot be reached get the code Unavailable.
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

	// The error is ignored, because every room without a result is reported as unavailable below.
	_ = c.s.reroute(ctx, func(state *rpc.ControlState) error {
		missing := slices.DeleteFunc(slices.Clone(req.GetRooms()), func(name string) bool { return glances[name] != nil })
		requests := byShard(state, missing, func(names []string) *rpc.ShardQuery {
			return &rpc.ShardQuery{Query: &rpc.ShardQuery_Look{Look: &rpc.LookAtRoomsRequest{Rooms: names, User: req.GetUser()}}}
		})
		err := c.s.queryShards(ctx, state, requests)
		for _, request := range requests {
			for i, summary := range request.response.GetGlances() {
				glances[request.rooms[i]] = summary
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

// A shardRequest is a query to one shard, and its response.
type shardRequest struct {
	query    *rpc.ShardQuery
	rooms    []string         // the rooms that the query names
	response *rpc.ShardAnswer // nil after an error
}

// byShard makes one query for each shard of some rooms.
func byShard(state *rpc.ControlState, rooms []string, query func(rooms []string) *rpc.ShardQuery) (requests []*shardRequest) {
	names := map[uint32][]string{}
	for _, name := range rooms {
		if id, ok := rpc.ShardOf(state, name); ok {
			names[id] = append(names[id], name)
		}
	}
	for id, rooms := range names {
		request := &shardRequest{query: query(rooms), rooms: rooms}
		request.query.Shard = id
		requests = append(requests, request)
	}
	return requests
}

// queryShards sends queries to the nearest replicas at the same time. It returns the first error.
func (s *Server) queryShards(ctx context.Context, state *rpc.ControlState, requests []*shardRequest) error {
	errs := make([]error, len(requests))
	var calls sync.WaitGroup
	for i, request := range requests {
		request.query.Cut = rpc.NewestReshard(state)
		calls.Go(func() {
			errs[i] = s.atReplica(ctx, state, request.query.GetShard(), func(shard *replica.Shard) (err error) {
				request.response, err = s.runQuery(ctx, shard, request.query)
				return err
			}, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
				request.response, err = rpc.NewPeerClient(conn).QueryShard(ctx, request.query)
				return err
			})

			if errs[i] != nil {
				request.response = nil
			}
			if code := status.Code(errs[i]); code == codes.Unavailable || code == codes.DeadlineExceeded {
				errs[i] = status.Errorf(code, "core node %s cannot read %s, so the result would be incomplete (%s); %s",
					s.cfg.Self.GetId(), nameShard(state, request.query.GetShard()), status.Convert(errs[i]).Message(), shardDownRemedy)
			}
		})
	}
	calls.Wait()
	return cmp.Or(errs...)
}

// shardDownRemedy is the remedy if a call for many rooms needs a shard that is down.
const shardDownRemedy = "try again when its nodes are back, or give a pattern that matches only rooms of other placements"

func nameShard(state *rpc.ControlState, id uint32) string {
	return fmt.Sprintf("shard %d of placement %s", id, rpc.PlacementOf(state, id).GetName())
}

// QueryShard answers another node from this node's replica.
func (p peerService) QueryShard(ctx context.Context, q *rpc.ShardQuery) (response *rpc.ShardAnswer, _ error) {
	err := p.s.fenced(q.GetShard(), q.GetCut(), func(shard *replica.Shard) (err error) {
		response, err = p.s.runQuery(ctx, shard, q)
		return err
	})
	return response, err
}

func (s *Server) runQuery(ctx context.Context, shard *replica.Shard, q *rpc.ShardQuery) (*rpc.ShardAnswer, error) {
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
			out.Glances = append(out.Glances, s.glance(shard, name, query.Look.GetUser()))
		}
		return out, nil
	}
	return nil, status.Error(codes.InvalidArgument, "this version does not support the query")
}

// glance describes a room, with what an edge needs to decide whether a user may see that. user may be empty.
func (s *Server) glance(shard *replica.Shard, name, user string) *rpc.RoomGlance {
	info, code := infoIn(shard, name)
	out := &rpc.RoomGlance{Code: uint32(code), Epoch: info.Epoch, First: info.First, Head: info.Head, Members: info.Members}
	if code != protocol.OK || user == "" {
		return out
	}

	out.Ban = s.ban(shard, &info, user, uint32(rpc.Rank_MEMBER))
	if info.HasSettings {
		shard.View(func(_ machine.Machine, r machine.Reader) {
			stored, err := settings.Read(r, name)
			out.Appointed = slices.Contains(stored.GetSettings().GetModerators(), user)
			if err != nil {
				out.Code = uint32(protocol.Unavailable)
			}
		})
	}
	return out
}

// listIn lists the matching rooms of one replica. A List query gets their details, and a Names query only their names.
func (s *Server) listIn(shard *replica.Shard, q *rpc.ShardQuery) (*rpc.ShardAnswer, error) {
	req := cmp.Or(q.GetList(), q.GetNames())
	state := s.shards.State()

	// Cut is the newest split that the caller knows. If this node's differs, they disagree on which rooms the shard has.
	if rpc.NewestReshard(state) != q.GetCut() {
		return nil, errReroute
	}

	var infos []room.Info
	shards.ViewRooms(shard, func(rooms *room.Shard) {
		infos = rooms.List(req.GetCursor(), int(min(req.GetLimit(), maxRoomPage+1)), func(name string) bool {
			// A query for names also finds the moderation feeds of its rooms. If a feed's name has only a hash of its
			// room's name, it may belong to any room.
			feedOf, isModFeed := protocol.FeedOf(name)
			feedMatches := isModFeed && protocol.MatchPattern(req.GetPattern(), feedOf)
			feedMayMatch := isHashedFeed(name) && state.GetLevel() >= rpc.LevelModeration
			wantedAsFeed := q.GetNames() != nil && (feedMatches || feedMayMatch)
			if !protocol.MatchPattern(req.GetPattern(), name) && !wantedAsFeed {
				return false
			}
			id, _ := rpc.ShardOf(state, name)
			return id == shard.ID() // a replica that is behind still has the rooms that a split has taken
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
