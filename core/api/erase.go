package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// eraseFor is how long one call of EraseUser searches rooms. It leaves enough of call.Timeout for the last purge.
const eraseFor = call.Timeout / 4

// EraseUser purges what a user has written in all rooms that match a pattern, and in their moderation feeds. It
// searches the rooms' histories, so that rooms where the user never wrote get no message about it. With the last page, it
// erases the user's name in the events for webhooks.
func (o operatorService) EraseUser(ctx context.Context, req *rpc.EraseUserRequest) (*rpc.EraseUserResponse, error) {
	s, pattern := o.s, cmp.Or(req.GetRooms(), "*")
	if err := rpc.CheckModerate(&rpc.Moderate{Room: "any", Action: protocol.Purge, User: req.GetUser(), Reason: req.GetReason()}); err != nil {
		return &rpc.EraseUserResponse{Code: uint32(protocol.BadArgument), Message: err.Error()}, nil
	}
	if len(pattern) > rpc.MaxPattern {
		return &rpc.EraseUserResponse{Code: uint32(protocol.BadArgument), Message: fmt.Sprintf("the pattern of rooms has %d bytes; the limit is %d", len(pattern), rpc.MaxPattern)}, nil
	}
	if req.GetCursor() == "" {
		if err := s.catchUp(ctx, s.shards.All()[1:]); err != nil {
			return &rpc.EraseUserResponse{Code: uint32(protocol.Unavailable), Message: err.Error()}, nil
		}
		if res := s.recordErasure(ctx, &rpc.Erasure{User: req.GetUser(), Rooms: pattern}); res.Err() != nil {
			return &rpc.EraseUserResponse{Code: res.GetCode(), Message: "record the erasure for later restores: " + res.GetMessage()}, nil
		}
	}
	out := &rpc.EraseUserResponse{Cursor: req.GetCursor()}
	names := s.roomsAfter(req.GetCursor(), func(name string) bool {
		about, isModFeed := protocol.FeedOf(name)
		return protocol.MatchPattern(pattern, name) || isModFeed && protocol.MatchPattern(pattern, about)
	})
	lastPage := len(names) < maxRoomPage
	for began := time.Now(); len(names) > 0 && (out.Searched == 0 || time.Since(began) < eraseFor); names = names[1:] {
		targets := names[:1:1]
		if modFeed := protocol.FeedRoom(names[0]); !protocol.IsFeed(names[0]) {
			// The name of a long room's moderation feed does not contain the room's name, so the pattern misses it.
			if _, ok := protocol.FeedOf(modFeed); !ok {
				targets = append(targets, modFeed)
			}
		}
		for _, name := range targets {
			purged, refusal, err := o.eraseIn(ctx, name, req)
			if err != nil {
				return nil, err
			}
			if refusal != nil {
				out.Code, out.Message = uint32(refusal.Code), fmt.Sprintf("room %s: %s", name, refusal.Message)
				return out, nil
			}
			if purged {
				out.Rooms = append(out.Rooms, name)
			}
		}
		out.Searched++
		out.Cursor = names[0]
	}
	if lastPage && len(names) == 0 {
		// After the purges, so that the webhooks read their waiting messages again too.
		note, refusal := s.eraseName(ctx, &rpc.EraseName{User: req.GetUser(), Rooms: pattern})
		if refusal != nil {
			out.Code, out.Message = uint32(refusal.Code), refusal.Message
			return out, nil
		}
		out.Cursor, out.Message = "", note
	}
	return out, nil
}

// recordErasure tells control of an erasure, if its level allows that.
func (s *Server) recordErasure(ctx context.Context, e *rpc.Erasure) *rpc.ControlResult {
	if !s.shards.Control().Allows(rpc.LevelBackups) {
		return nil
	}
	return s.control.Change(ctx, &rpc.ControlCommand{Actor: call.Actor(ctx), Op: &rpc.ControlCommand_Erasure{Erasure: e}})
}

// eraseIn purges what the user has written in one room, if there is anything.
func (o operatorService) eraseIn(ctx context.Context, name string, req *rpc.EraseUserRequest) (purged bool, refusal *protocol.Error, err error) {
	shard, info, code := o.s.info(name)
	if code != protocol.OK {
		return false, nil, nil // the room has been dropped meanwhile
	}
	if err := o.s.historyReads.Acquire(ctx); err != nil {
		return false, nil, err
	}
	reader, closer := shard.Reader()
	wrote, refusal := room.Wrote(reader, info, req.GetUser())
	err = closer.Close()
	o.s.historyReads.Release()
	if err != nil {
		return false, nil, status.Error(codes.Internal, err.Error())
	}
	if refusal != nil || !wrote {
		return false, refusal, nil
	}
	res, err := o.ModerateRoom(ctx, &rpc.Moderate{Room: name, Action: protocol.Purge, User: req.GetUser(), Reason: req.GetReason()})
	if err != nil {
		return false, nil, err
	}
	switch code := protocol.Code(res.GetResult().GetCode()); code {
	case protocol.OK: // it is a duplicate if the leader has a purge that this replica does not have yet
		return !res.GetResult().GetDuplicate(), nil, nil
	case protocol.NotFound:
		return false, nil, nil
	default:
		return false, &protocol.Error{Code: code, Message: res.GetMessage()}, nil
	}
}

// roomsAfter returns the names after a cursor that match accepts, sorted, at most maxRoomPage of them.
func (s *Server) roomsAfter(cursor string, match func(string) bool) (names []string) {
	for _, shard := range s.shards.All() {
		if shard.ID() == shards.ControlID {
			continue
		}
		shards.ViewRooms(shard, func(rooms *room.Shard) {
			for _, info := range rooms.List(cursor, maxRoomPage, match) {
				names = append(names, info.Room)
			}
		})
	}
	slices.Sort(names)
	return names[:min(len(names), maxRoomPage)]
}
