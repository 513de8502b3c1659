package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// eraseStepTime is how long one call of EraseUser may search rooms, and also how long it may then purge them. That leaves
// enough of call.Timeout to finish the last purge.
const eraseStepTime = call.Timeout / 8

// minSearchedRooms is how many rooms a shard searches even if time has run out: one room and its moderation feed.
const minSearchedRooms = 2

// EraseUser erases a user for an operator.
func (o operatorService) EraseUser(ctx context.Context, req *rpc.EraseUserRequest) (*rpc.EraseUserResponse, error) {
	return userEraser{o.s, call.ActorName(ctx), rpc.Rank_OPERATOR}.run(ctx, req), nil
}

// EraseUser erases a user for a back end.
func (c coreService) EraseUser(ctx context.Context, req *rpc.EraseUserRequest) (*rpc.EraseUserResponse, error) {
	return userEraser{c.s, req.GetActor(), rpc.Rank_BACK_END}.run(ctx, req), nil
}

// A userEraser handles one request to erase a user.
type userEraser struct {
	s     *Server
	actor string
	rank  rpc.Rank
}

// run purges what a user has written in all rooms that match a pattern, and in their moderation feeds. It
// searches the rooms' histories, so that rooms where the user never wrote get no message about it. With the last page, it
// erases the user's name in the events for webhooks, and sends them user.erased.
func (e userEraser) run(ctx context.Context, req *rpc.EraseUserRequest) *rpc.EraseUserResponse {
	s := e.s
	pattern := cmp.Or(req.GetRooms(), "*")

	// Validate the user and the reason as for a purge. "any" is only a placeholder for the room's name.
	if err := rpc.CheckModerate(&rpc.Moderate{Room: "any", Action: protocol.Purge, User: req.GetUser(), Reason: req.GetReason()}); err != nil {
		return &rpc.EraseUserResponse{Code: uint32(protocol.BadArgument), Message: err.Error()}
	}
	if err := rpc.CheckRoomPattern(pattern); err != nil {
		return &rpc.EraseUserResponse{Code: uint32(protocol.BadArgument), Message: err.Error()}
	}

	// The query is Fresh so that the replicas have applied the purges of earlier pages. Otherwise a moderation feed that
	// is already purged would be found again.
	rooms, err := s.listRooms(ctx, &rpc.ShardQuery{Fresh: true, Query: &rpc.ShardQuery_Names{
		Names: &rpc.ListRoomsRequest{Pattern: pattern, Cursor: req.GetCursor(), Limit: maxRoomPage},
	}})
	out := &rpc.EraseUserResponse{Cursor: req.GetCursor()}
	if err != nil {
		out.Code, out.Message = uint32(protocol.Unavailable), status.Convert(err).Message()
		return out
	}

	// The erasure is recorded once, with the first page.
	if req.GetCursor() == "" {
		request := &rpc.Moderate{Room: pattern, Action: "erase", Reason: req.GetReason(), Actor: e.actor, Rank: uint32(e.rank), Application: req.GetApplication()}
		if res := s.recordErasure(ctx, &rpc.Erasure{User: req.GetUser(), Rooms: pattern, Request: request}); res.Err() != nil {
			return &rpc.EraseUserResponse{Code: res.GetCode(), Message: "record the erasure for later restores: " + res.GetMessage()}
		}
	}

	page := rooms[:min(len(rooms), maxRoomPage)]
	if refusal := e.erasePage(ctx, req, page, out); refusal != nil {
		out.Code, out.Message = refusal.GetCode(), refusal.GetMessage()
		return out
	}

	searchedAll := len(page) < maxRoomPage && int(out.Searched) == len(page)
	if searchedAll {
		// After the purges, so that the webhooks read their waiting messages again too.
		note, refusal := s.eraseName(ctx, &rpc.EraseName{User: req.GetUser(), Rooms: pattern, AnnounceBy: e.shownActor()})
		if refusal != nil {
			out.Code, out.Message = uint32(refusal.Code), refusal.Message
			return out
		}
		out.Cursor = ""
		out.Message = note
	}
	return out
}

// shownActor returns the actor as webhooks see it. They do not learn the names of staff.
func (e userEraser) shownActor() string {
	if e.rank == rpc.Rank_OPERATOR || e.actor == "" {
		return rights.RoleOf(e.rank)
	}
	return e.actor
}

// recordErasure tells control of an erasure, if its level allows that.
func (s *Server) recordErasure(ctx context.Context, e *rpc.Erasure) *rpc.ControlResult {
	if !s.shards.Control().Allows(rpc.LevelBackups) {
		return nil
	}
	return s.control.Change(ctx, &rpc.ControlCommand{Actor: call.Actor(ctx), Op: &rpc.ControlCommand_Erasure{Erasure: e}})
}

// withModFeed returns a room's name, followed by the name of its moderation feed if that is hashed. A listing by pattern
// finds ordinary feeds, but a hashed name does not match the pattern.
func withModFeed(name string) []string {
	if modFeed := protocol.FeedRoom(name); !protocol.IsFeed(name) && isHashedFeed(modFeed) {
		return []string{name, modFeed}
	}
	return []string{name}
}

// isHashedFeed reports whether name is a moderation feed with a hashed name. A feed's name normally contains the name of
// its room. If the room's name is too long for that, the feed's name contains a hash instead.
func isHashedFeed(name string) bool {
	_, named := protocol.FeedOf(name)
	return protocol.IsFeed(name) && !named
}

// recordsAbout returns a filter that selects the records to search in the room called name, or nil to search them all.
// Only a hashed moderation feed needs a filter. Its name does not show whether its room matches the pattern, and that room
// may no longer exist. So the filter reads the room's name from each record.
func recordsAbout(name, pattern string) func(record []byte) bool {
	if !isHashedFeed(name) || protocol.MatchPattern(cmp.Or(pattern, "*"), name) {
		return nil
	}
	return func(record []byte) bool {
		var m wire.Message
		var about struct{ Room string }
		_, message, _, _ := protocol.NextRecord(record)
		return proto.Unmarshal(message, &m) == nil && json.Unmarshal(m.Data, &about) == nil && protocol.MatchPattern(pattern, about.Room)
	}
}

// erasePage purges what the user has written in as many of the rooms as there is time for. It adds the purged rooms to
// out.Rooms, and advances out.Searched and out.Cursor with each room that it finishes.
func (e userEraser) erasePage(ctx context.Context, req *rpc.EraseUserRequest, page []*rpc.RoomDetail, out *rpc.EraseUserResponse) *rpc.Refusal {
	var names []string
	for _, r := range page {
		names = append(names, withModFeed(r.GetRoom())...)
	}
	search, err := e.s.findAuthor(ctx, req, names)
	if err != nil {
		return &rpc.Refusal{Code: uint32(protocol.Unavailable), Message: status.Convert(err).Message()}
	}

	began := time.Now()
	for _, listed := range page {
		// Each call finishes at least one room, so that the cursor advances.
		if out.Searched > 0 && time.Since(began) >= eraseStepTime {
			break
		}

		for _, name := range withModFeed(listed.GetRoom()) {
			refusal := search.refusals[name]
			if search.hasMessages[name] {
				refusal = e.purge(ctx, name, req, out)
				// A moderation feed can come up twice, by itself and with its room. Purge it only once.
				delete(search.hasMessages, name)
			}
			if refusal != nil {
				return &rpc.Refusal{Code: refusal.GetCode(), Message: fmt.Sprintf("room %s: %s", name, refusal.GetMessage())}
			}
			if !search.searched[name] {
				return nil // the search ran out of time, so the next call continues with this room
			}
		}

		out.Searched++
		out.Cursor = listed.GetRoom()
	}
	return nil
}

func (e userEraser) purge(ctx context.Context, name string, req *rpc.EraseUserRequest, out *rpc.EraseUserResponse) *rpc.Refusal {
	res := e.s.moderate(ctx, &rpc.Moderate{
		Room: name, Action: protocol.Purge, User: req.GetUser(), Reason: req.GetReason(), Erasure: true,
		Actor: e.actor, Rank: uint32(e.rank), Application: req.GetApplication(),
	})
	switch code := protocol.Code(res.GetResult().GetCode()); {
	case code != protocol.OK && code != protocol.NotFound:
		return &rpc.Refusal{Code: uint32(code), Message: res.GetMessage()}
	case code == protocol.OK: // this includes a duplicate, because a purge is sent again if the leader changes
		out.Rooms = append(out.Rooms, name)
	}
	return nil
}

// An authorSearch is the result of searching rooms for a user's messages. The keys of its maps are room names.
type authorSearch struct {
	searched    map[string]bool         // the rooms that were searched before time ran out
	hasMessages map[string]bool         // whether the user has written in a room
	refusals    map[string]*rpc.Refusal // why a room could not be searched
}

// findAuthor asks the shards to search rooms for a user's messages.
func (s *Server) findAuthor(ctx context.Context, req *rpc.EraseUserRequest, rooms []string) (authorSearch, error) {
	result := authorSearch{searched: map[string]bool{}, hasMessages: map[string]bool{}, refusals: map[string]*rpc.Refusal{}}
	err := s.reroute(ctx, func(state *rpc.ControlState) error {
		requests := byShard(state, rooms, func(names []string) *rpc.ShardQuery {
			search := &rpc.AuthorSearch{User: req.GetUser(), Rooms: names, Pattern: req.GetRooms()}
			return &rpc.ShardQuery{Fresh: state.GetLayout() != nil, Query: &rpc.ShardQuery_Wrote{Wrote: search}}
		})
		if err := s.queryShards(ctx, state, requests); err != nil {
			return err
		}

		for _, request := range requests {
			for i, found := range request.response.GetWrote() {
				result.searched[request.rooms[i]] = true
				result.hasMessages[request.rooms[i]] = found
			}
			if refusal := request.response.GetRefusal(); refusal != nil {
				// A shard stops at the room that it cannot search, which is therefore the first one without a result.
				refusedRoom := request.rooms[len(request.response.GetWrote())]
				result.refusals[refusedRoom] = refusal
			}
		}
		return nil
	})
	return result, err
}

// searchAuthor searches rooms of one replica for a user's messages, in the order given. It stops after eraseStepTime, so
// the answer may cover only the first rooms.
func (s *Server) searchAuthor(ctx context.Context, shard *replica.Shard, search *rpc.AuthorSearch) (*rpc.ShardAnswer, error) {
	out := &rpc.ShardAnswer{}
	began := time.Now()
	for i, name := range search.GetRooms() {
		if i >= minSearchedRooms && time.Since(began) > eraseStepTime {
			break
		}

		var wrote bool
		var refusal *protocol.Error
		if info, code := infoIn(shard, name); code == protocol.OK { // otherwise the room has been dropped meanwhile
			if err := shards.Read(ctx, s.historyReads, shard, func(r machine.Reader) {
				wrote, refusal = msglog.Wrote(r, info.View, search.GetUser(), recordsAbout(name, search.GetPattern()))
			}); err != nil {
				return nil, err
			}
		}
		if refusal != nil {
			out.Refusal = &rpc.Refusal{Code: uint32(refusal.Code), Message: refusal.Message}
			break
		}
		out.Wrote = append(out.Wrote, wrote)
	}
	return out, nil
}
