package api

import (
	"context"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/track"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// ReadTrack reads comments from this node's own replica.
func (c coreService) ReadTrack(ctx context.Context, req *rpc.TrackRequest) (*rpc.TrackPage, error) {
	shard, info, code := c.s.info(req.GetRoom())
	switch code {
	case protocol.OK:
	case protocol.NotFound: // a ban outlasts its room
		info.Room = req.GetRoom()
		shards.ViewRooms(shard, func(rooms *room.Shard) { info.Moderation = rooms.Moderation(info.Room) })
	default:
		return &rpc.TrackPage{Code: uint32(code)}, nil
	}
	if ban := c.s.ban(shard, &info, req.GetUser(), req.GetRank()); ban != nil {
		return &rpc.TrackPage{Code: uint32(protocol.Banned), Ban: ban}, nil
	}
	if version := track.Version(info.View); version == req.GetKnown() || code == protocol.NotFound {
		return &rpc.TrackPage{Version: version, Unchanged: version == req.GetKnown()}, nil
	}
	var page *rpc.TrackPage
	var refusal *protocol.Error
	if err := shards.Read(ctx, c.s.trackReads, shard, func(r machine.Reader) { page, refusal = track.Read(r, info.View, req) }); err != nil {
		return nil, err
	}
	if refusal != nil {
		return &rpc.TrackPage{Code: uint32(refusal.Code)}, nil
	}
	return page, nil
}
