package api

import (
	"cmp"
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/sanction"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
)

// ModerateRoom handles the command only if this node leads the room's shard. It does not forward it.
func (p peerService) ModerateRoom(ctx context.Context, m *rpc.Moderate) (*rpc.Result, error) {
	res, err := p.s.moderateHere(ctx, m)
	if err != nil {
		return nil, status.Error(codes.Aborted, err.Error())
	}
	return res, nil
}

// ModerateRoom sends a moderation to the leader of the room's shard, with the rank of an operator.
func (o operatorService) ModerateRoom(ctx context.Context, req *rpc.Moderate) (*rpc.ModerateResponse, error) {
	if err := rpc.CheckModerate(req); err != nil {
		return moderateResponse(&rpc.Result{Code: uint32(protocol.BadArgument)}, err.Error()), nil
	}

	m := proto.CloneOf(req)
	m.Rank = uint32(rpc.Rank_OPERATOR)
	m.Actor = call.ActorName(ctx)
	m.Name = ""

	if rpc.IsPattern(m.Room) {
		return o.s.moderatePattern(ctx, m)
	}
	if res := o.s.stillSanctioned(m); res != nil {
		return res, nil
	}
	return o.s.moderate(ctx, m), nil
}

// ModerateRoom sends a moderation from an edge's user or back end to the leader of the room's shard.
func (c coreService) ModerateRoom(ctx context.Context, m *rpc.Moderate) (*rpc.ModerateResponse, error) {
	fromBackEnd := m.GetRank() == uint32(rpc.Rank_BACK_END)
	if fromBackEnd && rpc.IsPattern(m.GetRoom()) && c.s.shards.State().GetLevel() >= rpc.LevelModeration {
		if err := rpc.CheckRoomPattern(m.GetRoom()); err != nil {
			return moderateResponse(&rpc.Result{Code: uint32(protocol.BadArgument)}, err.Error()), nil
		}
		return c.s.moderatePattern(ctx, m)
	}

	_, nameErr := protocol.CanonicalRoom(m.GetRoom())
	claimsOperator := m.GetRank() == uint32(rpc.Rank_OPERATOR)
	if nameErr != nil || claimsOperator || !rpc.NeedsLeader(m.GetAction()) {
		return nil, status.Error(codes.InvalidArgument, "an edge cannot send this moderation")
	}
	return c.s.moderate(ctx, m), nil
}

// moderate has the room's leader carry out a moderation, and then updates the room's moderation feed.
func (s *Server) moderate(ctx context.Context, m *rpc.Moderate) *rpc.ModerateResponse {
	if m.GetAction() == protocol.Clear {
		return roomDeleter{s: s, command: m, done: "cleared"}.run(ctx)
	}

	// The epoch of a pin is in the settings that the command sets.
	if pin := m.GetConfigure().GetSet().GetPinned(); pin != nil {
		m.Epoch, _ = protocol.ParseEpochOf(pin.GetSeq(), pin.GetEpoch()) // the edge or CheckModerate has checked it
	}

	res := s.callLeader(ctx, m)
	result := res.GetResult()

	changedReviewItem := result.GetItem() != nil && result.GetCode() == 0 && !result.GetDuplicate()
	if changedReviewItem {
		s.noteInFeed(ctx, m, result.GetItem())
	}

	// The moderation feed may have copies of the purged messages.
	if purge := rpc.FeedPurge(m, protocol.Code(res.GetResult().GetCode())); purge != nil {
		// Time out before the caller does, so that it learns that the room was purged even if the feed was not.
		ctx, cancel := context.WithTimeout(ctx, call.Timeout/2)
		defer cancel()
		combined := rpc.PurgeResult(res.GetResult(), s.callLeader(ctx, purge).GetResult())
		return moderateResponse(combined, explainRefusal(combined, m))
	}
	return res
}

// callLeader sends a moderation to the leader of its room's shard. It retries while there is no leader, because applying
// the command twice is harmless.
func (s *Server) callLeader(ctx context.Context, m *rpc.Moderate) *rpc.ModerateResponse {
	deadline := m.GetDeadlineMs() // by the wall clock
	feature := featureOf(m)

	for {
		changed := s.directory.Changes()
		state := s.shards.State()
		id, ok := rpc.ShardOf(state, m.GetRoom())
		if !ok {
			return moderateResponse(&rpc.Result{Code: uint32(protocol.Unavailable)}, "this node does not know the cluster's placements yet; try another node")
		}
		if own := s.shards.Serving(id); own != nil {
			changed = own.LeaderChanges()
		}

		if level, known := s.directory.Level(id); known && feature.Require(level) != nil {
			if err := feature.Require(s.shards.Control().Level()); err != nil {
				return moderateResponse(&rpc.Result{Code: uint32(err.Code)}, err.Message)
			}

			// The cluster has the feature, so the replica is only behind. That of a new node begins at level 1.
			if !backoff(ctx, changed) {
				return moderateResponse(&rpc.Result{Code: uint32(protocol.Unavailable)}, "this node's replica of the room's shard has not caught up; try again")
			}
			continue
		}

		// The shard checks the deadline against its own time, which can differ from the wall-clock time.
		if shardTime, _ := s.directory.Time(id); deadline != 0 && shardTime != 0 {
			m.DeadlineMs = deadline + shardTime - s.cfg.Clock.Wall().UnixMilli()
		}

		m.Cut = rpc.NewestReshard(state)
		res, code, err := callLeaderOnce(s, id,
			func() (*rpc.Result, error) { return s.moderateHere(ctx, m) },
			func(peer rpc.PeerClient) (*rpc.Result, error) { return peer.ModerateRoom(ctx, m) })
		code = cmp.Or(code, protocol.Code(res.GetCode()))

		misrouted := code == protocol.NotLeader || code == protocol.NoLeader || code == protocol.Fenced
		retryable := status.Code(err) == codes.Unavailable || status.Code(err) == codes.Aborted
		switch {
		case err == nil && !misrouted:
			return moderateResponse(res, explainRefusal(res, m))
		case err != nil && !retryable:
			return moderateResponse(&rpc.Result{Code: uint32(protocol.Unavailable)}, "the outcome is unknown: "+err.Error())
		}
		if !backoff(ctx, changed) {
			return moderateResponse(&rpc.Result{Code: uint32(protocol.Unavailable)}, "the room's shard has no leader that responds, so the outcome is unknown")
		}
	}
}

// featureOf returns the newest feature that a command uses.
func featureOf(m *rpc.Moderate) rpc.Feature {
	action, _ := rpc.ActionOf(m.GetAction())
	switch {
	case m.GetLocks() != nil:
		return rpc.FeatureLocks
	case rpc.ChangesDuration(m):
		return rpc.FeatureDuration
	case m.GetPurge() && action.PurgeLevel > max(action.Level, rpc.LevelPurge):
		return rpc.PurgeFeature(action.Name)
	case rpc.Purges(m) && action.Level <= rpc.LevelPurge:
		return rpc.FeaturePurge
	case action.Name == rpc.ActionNote:
		// A note for the moderation feed is never retried, so it must not be refused because this node has an outdated
		// level. The zero Feature is allowed at every level.
		return rpc.Feature{}
	}
	return rpc.ActionFeature(action.Name)
}

func moderateResponse(res *rpc.Result, message string) *rpc.ModerateResponse {
	return &rpc.ModerateResponse{Result: res, Message: message}
}

// moderateHere submits a moderation on this node and waits until it is applied. After an error, the outcome is
// unknown.
func (s *Server) moderateHere(ctx context.Context, m *rpc.Moderate) (*rpc.Result, error) {
	state := s.shards.State()
	id, ok := rpc.ShardOf(state, m.GetRoom())
	if !ok {
		return &rpc.Result{Code: uint32(protocol.Unavailable)}, nil
	}

	shard := s.shards.RoomShard(id)
	if shard == nil {
		return &rpc.Result{Code: uint32(protocol.NotLeader)}, nil
	}

	// Cut is the newest split that was known when the command was routed. Both the sender and this node have routed it,
	// so use the older of their two values.
	m.Cut = min(m.GetCut(), rpc.NewestReshard(state))

	code, err := s.copyMessage(ctx, shard, m)
	if err != nil || code != protocol.OK {
		// The message may be missing only because its room has moved. Then the sender must route again.
		wasSplit := shards.LastSplit(shard) > m.GetCut() || rpc.NewestReshard(s.shards.State()) != rpc.NewestReshard(state)
		if wasSplit {
			return &rpc.Result{Code: uint32(protocol.Fenced)}, nil
		}
		info, _ := infoIn(shard, m.GetRoom())
		return &rpc.Result{Code: uint32(code), Epoch: info.Epoch}, err
	}

	return shards.SubmitHere(ctx, shard, &rpc.Command{Op: &rpc.Command_Moderate{Moderate: m}})
}

// explainRefusal returns the text for a room's refusal, for operators.
func explainRefusal(res *rpc.Result, m *rpc.Moderate) string {
	code := protocol.Code(res.GetCode())
	if text := cmp.Or(res.GetDetail(), explainReview(res, m)); text != "" {
		return text
	}

	switch code { //nolint:exhaustive // a room returns only these; the name of other codes is clear enough
	case protocol.OK:
		return ""
	case protocol.NotFound:
		return "there is no such room at the moment"
	case protocol.Trimmed:
		return "this message is no longer in the room's history"
	case protocol.EpochChanged:
		return addition.OutdatedAddress
	case protocol.Future:
		return "there is no message with this seq yet"
	case protocol.BadArgument:
		return "this message is a retraction and cannot be retracted"
	case protocol.Expired:
		return "the command arrived after its deadline; nothing was changed"
	case protocol.KeysFull:
		return "the room has reached its limit of message keys; try again later"
	case protocol.Overloaded:
		if m.GetAction() == "retract" {
			return "the room's shard is overloaded; try again"
		}
		return "the shard is overloaded, or the limit of sanctions is reached: try again, or lift some sanctions"
	case protocol.DiskFull:
		return "the leader's disk is nearly full"
	}
	return "refused: " + code.Name()
}

// ban returns the ban that keeps a reader out of a room, or nil. An empty user is never banned.
func (s *Server) ban(shard *replica.Shard, info *room.Info, user string, rank uint32) *rpc.Sanction {
	if patternBan := s.shards.State().GetSanctions().Covering(info.Room, user, protocol.Ban); patternBan != nil && rank < patternBan.GetRank() {
		return patternBan
	}

	now, _ := shard.Time()
	if strongest := sanction.Strongest(info.Moderation, user, rank, now); sanction.Refusal(strongest) == protocol.Banned {
		return strongest
	}
	return nil
}

// sanctionsVersion names the sanctions that ban uses now, or returns nil if this node lacks the room's shard. An edge that
// reads for many members names no user, and checks their bans itself.
func (s *Server) sanctionsVersion(name string) (version *rpc.SanctionsVersion) {
	if shard := s.shards.OfRoom(name); shard != nil {
		patterns := s.shards.State().GetSanctions()
		shards.ViewRooms(shard, func(rooms *room.Shard) { version = rpc.VersionOfSanctions(rooms.Moderation(name), patterns) })
	}
	return version
}
