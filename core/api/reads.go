package api

import (
	"cmp"
	"context"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// info reads a room's info from this replica.
func (s *Server) info(name string) (shard *replica.Shard, info room.Info, code protocol.Code) {
	if _, err := protocol.CanonicalRoom(name); err != nil {
		return nil, info, protocol.BadRoom
	}
	shard = s.shards.OfRoom(name)
	if shard == nil {
		return nil, info, protocol.Unavailable
	}
	info, code = infoIn(shard, name)
	return shard, info, code
}

func infoIn(shard *replica.Shard, name string) (info room.Info, code protocol.Code) {
	ok := false
	shards.ViewRooms(shard, func(rooms *room.Shard) { info, ok = rooms.Info(name) })
	if !ok {
		return info, protocol.NotFound
	}
	return info, protocol.OK
}

// ReadHistory reads a page from this node's own replica.
func (c coreService) ReadHistory(ctx context.Context, req *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	page, err := c.s.history(ctx, req)
	if err == nil && req.GetUser() == "" {
		page.Sanctions = c.s.sanctionsVersion(req.GetRoom())
	}
	return page, err
}

// historyAnywhere reads a page from the nearest replica.
func (s *Server) historyAnywhere(ctx context.Context, req *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	res, err := s.route(ctx, rpc.Core_ReadHistory_FullMethodName, req, func(ctx context.Context, _ any) (any, error) { return s.history(ctx, req) })
	page, _ := res.(*rpc.HistoryPage)
	return page, err
}

func (s *Server) history(ctx context.Context, req *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	shard, info, code := s.info(req.GetRoom())
	if code == protocol.OK && req.GetEpoch() != 0 && req.GetEpoch() != info.Epoch {
		code = protocol.EpochChanged
	}
	if code == protocol.OK {
		if ban := s.ban(shard, &info, req.GetUser(), req.GetRank()); ban != nil {
			return &rpc.HistoryPage{Code: uint32(protocol.Banned), Ban: ban, Crc: protocol.CRC(nil)}, nil
		}
	}

	out := &rpc.HistoryPage{Code: uint32(code), Epoch: info.Epoch, First: info.First, Head: info.Head, Crc: protocol.CRC(nil)}
	if code != protocol.OK {
		return out, nil
	}

	limit := cmp.Or(int(min(req.GetLimit(), protocol.MaxHistory)), defaultPage)
	maxBytes := cmp.Or(int(min(req.GetMaxBytes(), maxPageBytes)), maxPageBytes)
	err := shards.Read(ctx, s.historyReads, shard, func(r machine.Reader) { out = msglog.Read(r, info.View, req, limit, maxBytes) })
	if err != nil {
		return nil, err
	}
	return out, nil
}

// ListMembers reads a page from this node's own replica.
func (c coreService) ListMembers(_ context.Context, req *rpc.MembersRequest) (*rpc.MembersResponse, error) {
	page := c.s.listMembers(req)
	if req.GetUser() == "" {
		page.Sanctions = c.s.sanctionsVersion(req.GetRoom())
	}
	return page, nil
}

func (s *Server) listMembers(req *rpc.MembersRequest) *rpc.MembersResponse {
	shard, info, code := s.info(req.GetRoom())
	// A ban remains after its room is dropped, and edges use this call to check bans for the room's moderation feed.
	if code == protocol.NotFound {
		info.Room = req.GetRoom()
		shards.ViewRooms(shard, func(rooms *room.Shard) { info.Moderation = rooms.Moderation(info.Room) })
	}
	if code == protocol.OK || code == protocol.NotFound {
		if ban := s.ban(shard, &info, req.GetUser(), req.GetRank()); ban != nil {
			return &rpc.MembersResponse{Code: uint32(protocol.Banned), Ban: ban}
		}
	}

	out := &rpc.MembersResponse{Code: uint32(code), Epoch: info.Epoch}
	if code != protocol.OK {
		return out
	}

	limit := cmp.Or(int(min(req.GetLimit(), protocol.MaxMembers)), defaultPage)
	found := false
	shards.ViewRooms(shard, func(rooms *room.Shard) {
		out.Users, out.Cursor, out.Total, out.CountsOnly, found = rooms.Members(req.GetRoom(), req.GetCursor(), limit)
	})
	if !found {
		out.Code = uint32(protocol.NotFound)
	}
	return out
}

// Head returns a room's head from the shard's leader, on this node or another one.
func (c coreService) Head(ctx context.Context, req *rpc.HeadRequest) (*rpc.HeadResponse, error) {
	return c.s.head(ctx, req)
}

func (s *Server) head(ctx context.Context, req *rpc.HeadRequest) (*rpc.HeadResponse, error) {
	if _, err := protocol.CanonicalRoom(req.GetRoom()); err != nil {
		return &rpc.HeadResponse{Code: uint32(protocol.BadRoom)}, nil
	}
	res, code, err := atLeader(ctx, s, req.GetRoom(),
		func() (*rpc.HeadResponse, error) { return s.headHere(ctx, req) },
		func(peer rpc.PeerClient) (*rpc.HeadResponse, error) { return peer.Head(ctx, req) })
	if code != protocol.OK {
		return &rpc.HeadResponse{Code: uint32(code)}, nil
	}
	return res, err
}

func (s *Server) headHere(ctx context.Context, req *rpc.HeadRequest) (res *rpc.HeadResponse, _ error) {
	code, err := s.asLeader(ctx, req.GetRoom(), func(shard *replica.Shard) error {
		_, info, code := s.info(req.GetRoom())
		res = &rpc.HeadResponse{
			Code: uint32(code), Epoch: info.Epoch, Head: info.Head, First: info.First, Index: shard.LastIndex(), Shard: shard.ID(), Cut: shards.LastSplit(shard),
		}
		return nil
	})
	if code != protocol.OK {
		return &rpc.HeadResponse{Code: uint32(code)}, nil
	}
	return res, err
}

// Head responds only if this node leads the room's shard. It does not forward the request.
func (p peerService) Head(ctx context.Context, req *rpc.HeadRequest) (*rpc.HeadResponse, error) {
	// A request without a room asks how far a shard's log is applied. The shard may be 0, which is control.
	if id := req.GetShard(); id != 0 || req.GetRoom() == "" {
		return appliedHere(ctx, p.s.shards.Get(id))
	}
	return p.s.headHere(ctx, req)
}
