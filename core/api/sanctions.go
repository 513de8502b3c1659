package api

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// RoomModeration returns the moderation of a room's name, with the sanctions of patterns that cover it, from this node's
// replica. For a pattern, it returns the sanctions of all patterns that it matches. The cursor of a page is its last
// user.
func (o operatorService) RoomModeration(_ context.Context, req *rpc.HeadRequest) (*rpc.Moderation, error) {
	return o.s.moderation(req, o.s.shards.State().GetSanctions())
}

// ReadSanctions returns a page of a room's sanctions for an edge.
func (c coreService) ReadSanctions(ctx context.Context, req *rpc.RoomRequest) (*rpc.SanctionsResponse, error) {
	if _, refusal := c.s.shardToRead(ctx, req); refusal != nil {
		return &rpc.SanctionsResponse{Refusal: refusal}, nil
	}

	patterns := &rpc.PatternSanctions{}
	for _, sanction := range c.s.shards.State().GetSanctions().GetSanctions() {
		if strings.HasPrefix(sanction.GetUser(), req.GetPrefix()) { // the others are users of other applications
			patterns.Sanctions = append(patterns.Sanctions, sanction)
		}
	}
	page, err := c.s.moderation(&rpc.HeadRequest{Room: req.GetRoom(), Cursor: req.GetCursor(), Limit: req.GetLimit()}, patterns)
	return &rpc.SanctionsResponse{Page: page}, err
}

// KnowsUser reports whether a room has any sign of a user. An id of which it has none may be a mistake.
func (o operatorService) KnowsUser(ctx context.Context, req *rpc.RoomRequest) (*rpc.KnowsUserResponse, error) {
	shard, refusal := o.s.shardToRead(ctx, &rpc.RoomRequest{Room: req.GetRoom()})
	if refusal != nil {
		return nil, status.Error(codes.FailedPrecondition, refusal.GetMessage())
	}

	res := &rpc.KnowsUserResponse{}
	shards.ViewRooms(shard, func(rooms *room.Shard) { res.Known = rooms.KnowsUser(req.GetRoom(), req.GetUser()) })
	if res.Known {
		return res, nil
	}

	// A search does not find purged messages, and a ban often follows a purge.
	if info, code := infoIn(shard, req.GetRoom()); code == protocol.OK {
		var damage *protocol.Error
		err := shards.Read(ctx, o.s.historyReads, shard, func(r machine.Reader) { res.Known, damage = msglog.WasPurged(r, info.View, req.GetUser()) })
		if damage != nil {
			return nil, status.Error(codes.DataLoss, damage.Message)
		}
		if err != nil || res.Known {
			return res, err
		}
	}

	// The moderation feed has the messages that the filter has stopped.
	feed := protocol.FeedRoom(req.GetRoom())
	search, err := o.s.findAuthor(ctx, &rpc.EraseUserRequest{User: req.GetUser(), Rooms: req.GetRoom()}, []string{req.GetRoom(), feed})
	if err != nil {
		return nil, err
	}
	res.Known = search.hasMessages[req.GetRoom()] || search.hasMessages[feed]
	return res, nil
}

// moderation returns a page that merges a room's own sanctions with those of the patterns that cover the room.
func (s *Server) moderation(req *rpc.HeadRequest, patterns *rpc.PatternSanctions) (*rpc.Moderation, error) {
	patterns = s.withCurrentEnds(patterns)
	if rpc.IsPattern(req.GetRoom()) {
		return pageOf(sanctionsOfPatterns(patterns, req.GetRoom()), req), nil
	}

	if _, err := protocol.CanonicalRoom(req.GetRoom()); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	shard := s.shards.OfRoom(req.GetRoom())
	if shard == nil {
		return nil, status.Error(codes.Unavailable, "this node does not know the cluster's placements yet; try another node")
	}

	var state *rpc.ModerationState
	var behindMS int64
	shards.ViewRooms(shard, func(rooms *room.Shard) {
		state = rooms.Moderation(req.GetRoom())
		behindMS = rooms.WallTimeMS() - rooms.Time()
	})
	own := &rpc.Moderation{SlowModeMs: state.SlowModeMs()}

	// Without an earlier state to compare with, Since yields all sanctions from the cursor on.
	for _, sanction := range state.Since(nil, &rpc.Sanction{User: req.GetCursor()}) {
		// Collect two sanctions beyond the limit: one may belong to the page's last user, and the other shows that there
		// is a next page.
		if limit := int(req.GetLimit()); limit > 0 && len(own.Sanctions) > limit+1 {
			break
		}

		// The cursor's user was on the previous page. ActionOut is a kick, which is stored like a ban but is not listed.
		if sanction.GetUser() != req.GetCursor() && sanction.GetAction() != rpc.ActionOut {
			own.Sanctions = append(own.Sanctions, sanction.WithCurrentEnd(behindMS))
		}
	}
	return pageOf(patterns.In(req.GetRoom(), own), req), nil
}

// withCurrentEnds returns the sanctions of patterns as people must see them: see rpc.Sanction.WithCurrentEnd.
func (s *Server) withCurrentEnds(patterns *rpc.PatternSanctions) *rpc.PatternSanctions {
	var behindMS int64
	s.shards.ViewControl(func(c *control.Control) { behindMS = c.WallTimeMS() - c.Time() })

	shown := &rpc.PatternSanctions{}
	for _, sanction := range patterns.GetSanctions() {
		shown.Sanctions = append(shown.Sanctions, sanction.WithCurrentEnd(behindMS))
	}
	return shown
}

// pageOf returns one page of sanctions that are sorted by user. All sanctions of a user are on the same page.
func pageOf(m *rpc.Moderation, req *rpc.HeadRequest) *rpc.Moderation {
	m.Sanctions = slices.DeleteFunc(m.Sanctions, func(sanction *rpc.Sanction) bool { return sanction.GetUser() <= req.GetCursor() })
	// Starting at the limit, cut the list at the first place where the user changes. A limit of 0 means no limit.
	for n := int(req.GetLimit()); n > 0 && n < len(m.Sanctions); n++ {
		if last := m.Sanctions[n-1].GetUser(); m.Sanctions[n].GetUser() != last {
			m.Sanctions = m.Sanctions[:n]
			m.Cursor = last
		}
	}
	return m
}
