package api

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/settings"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// catchUpTimeout is how long a read of settings, a review queue or sanctions waits for what the leader has acknowledged. A
// moderator then sees its own change. Without a leader, the replica responds with what it has.
const catchUpTimeout = time.Second

// shardToRead returns the shard of a request's room, or why its user gets no response.
func (s *Server) shardToRead(ctx context.Context, req *rpc.RoomRequest) (*replica.Shard, *rpc.Refusal) {
	if _, err := protocol.CanonicalRoom(req.GetRoom()); err != nil {
		return nil, &rpc.Refusal{Code: uint32(protocol.BadRoom), Message: err.Error()}
	}
	shard := s.shards.OfRoom(req.GetRoom())
	if shard == nil {
		return nil, &rpc.Refusal{Code: uint32(protocol.Unavailable), Message: "this node does not know the cluster's placements yet; try again"}
	}
	if !req.GetStale() {
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		_ = s.catchUp(ctx, []*replica.Shard{shard}) // see catchUpTimeout
	}

	info := room.Info{View: msglog.View{Room: req.GetRoom()}}
	shards.ViewRooms(shard, func(rooms *room.Shard) { info.Moderation = rooms.Moderation(info.Room) })
	if ban := s.ban(shard, &info, req.GetUser(), req.GetRank()); ban != nil {
		return nil, &rpc.Refusal{Code: uint32(protocol.Banned), Ban: ban}
	}
	return shard, nil
}

// ReadSettings reads a room's settings for an edge.
func (c coreService) ReadSettings(ctx context.Context, req *rpc.RoomRequest) (*rpc.SettingsResponse, error) {
	res := c.s.readSettings(ctx, req)
	if req.GetUser() == "" {
		res.Sanctions = c.s.sanctionsVersion(req.GetRoom())
	}
	return res, nil
}

// ReadSettings reads a room's settings for an operator.
func (o operatorService) ReadSettings(ctx context.Context, req *rpc.RoomRequest) (*rpc.SettingsResponse, error) {
	return o.s.readSettings(ctx, req), nil
}

func (s *Server) readSettings(ctx context.Context, req *rpc.RoomRequest) *rpc.SettingsResponse {
	shard, refusal := s.shardToRead(ctx, req)
	res := &rpc.SettingsResponse{Refusal: refusal}
	if refusal != nil {
		return res
	}
	shard.View(func(m machine.Machine, r machine.Reader) {
		var err error
		res.SlowModeMs = m.(*room.Shard).Moderation(req.GetRoom()).SlowModeMs()
		if res.Settings, err = settings.Read(r, req.GetRoom()); err != nil {
			res.Refusal = &rpc.Refusal{Code: uint32(protocol.Unavailable), Message: "read the settings: " + err.Error()}
		}
	})
	return res
}
