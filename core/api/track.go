package api

import (
	"context"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/settings"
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

	emptyRange := req.GetToMs() != 0 && req.GetToMs() <= req.GetFromMs()
	if code == protocol.NotFound || emptyRange {
		return track.EmptyPage(req), nil
	}

	var page *rpc.TrackPage
	var refusal *protocol.Error
	err := c.s.tracks.Read(ctx, shard, req.GetRoom(), func(catalog *track.Catalog, r machine.Reader) {
		page, refusal = readCatalog(shard, catalog, r, req)
	})
	if err != nil {
		return nil, err
	}
	if refusal != nil {
		return &rpc.TrackPage{Code: uint32(refusal.Code)}, nil
	}
	return page, nil
}

// readCatalog reads a page of comments through the track's catalog, its index in memory. It looks the room up again,
// because other reads may have advanced the catalog while this one waited.
func readCatalog(shard *replica.Shard, catalog *track.Catalog, r machine.Reader, req *rpc.TrackRequest) (*rpc.TrackPage, *protocol.Error) {
	info, code := infoIn(shard, req.GetRoom())
	if code != protocol.OK {
		return nil, protocol.Errorf(protocol.Unavailable, "the track was moved or dropped")
	}

	var durationMS uint32
	if info.HasSettings {
		stored, err := settings.Read(r, info.Room)
		if err != nil {
			return nil, protocol.Errorf(protocol.Unavailable, "read settings: %v", err)
		}
		durationMS = stored.GetSettings().GetDurationMs()
	}
	return catalog.Read(r, info.View, durationMS, req)
}
