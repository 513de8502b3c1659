package rooms

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Review reads a page of a room's review queue.
func (s *Service) Review(ctx context.Context, c Caller, in *wire.Review) (*wire.ReviewPage, *protocol.Error) {
	call, err := s.begin(ctx, c, rights.Moderate, in.GetRoom())
	if err != nil {
		return nil, err
	}
	defer call.end()

	req := call.request()
	req.State = in.GetState()
	req.Cursor = in.GetCursor()
	req.Limit = in.GetLimit()

	res, failed := s.core.ReadReview(ctx, req)
	return res.GetPage(), s.readRefusal(req.GetRoom(), res.GetRefusal(), failed)
}

// noUsers is a prefix that no user id has.
const noUsers = "*"

// Sanctions reads a page of a room's mutes and bans.
func (s *Service) Sanctions(ctx context.Context, c Caller, in *wire.Sanctions) (*wire.SanctionsPage, *protocol.Error) {
	call, err := s.begin(ctx, c, rights.Moderate, in.GetRoom())
	if err != nil {
		return nil, err
	}
	defer call.end()

	if in.GetLimit() > protocol.MaxSanctionsPage {
		return nil, protocol.Errorf(protocol.BadArgument, "limit must be at most %d", protocol.MaxSanctionsPage)
	}

	req := call.request()
	req.Cursor = in.GetCursor()
	req.Limit = cmp.Or(in.GetLimit(), protocol.MaxSanctionsPage)

	// Sanctions for many rooms are the site's business, so a room's own moderators and owners do not get them.
	req.Prefix = noUsers
	if call.standing().Authority == rpc.Rank_BACK_END {
		req.Prefix = call.claims.Prefix
	}

	res, failed := s.core.ReadSanctions(ctx, req)
	if err := s.readRefusal(req.GetRoom(), res.GetRefusal(), failed); err != nil {
		return nil, err
	}

	page := &wire.SanctionsPage{Room: req.GetRoom(), Cursor: res.GetPage().GetCursor()}
	for _, sanction := range res.GetPage().GetSanctions() {
		rank := rpc.Rank(sanction.GetRank())
		shown := &wire.UserSanction{
			User: sanction.GetUser(), Action: sanction.GetAction(), UntilMs: sanction.GetUntilMs(), Reason: sanction.GetReason(),
			Role: rights.RoleOf(rank), Rooms: sanction.GetRooms(), Name: sanction.GetName(),
		}
		if rank != rpc.Rank_OPERATOR {
			shown.By = sanction.GetActor()
		}
		page.Sanctions = append(page.Sanctions, shown)
	}
	return page, nil
}

// readRefusal returns the error of a response to a rpc.RoomRequest, or nil.
func (s *Service) readRefusal(room string, refusal *rpc.Refusal, err error) *protocol.Error {
	switch {
	// An older core node does not know these calls, or does not allow them to edges.
	case status.Code(err) == codes.Unimplemented, status.Code(err) == codes.PermissionDenied:
		return rpc.FeatureSettings.Refusal()
	case err != nil:
		return AsError(err)
	case refusal.GetBan() != nil:
		return s.sanctionRefusal(room, refusal.GetBan())
	}
	return refusal.Err()
}

// callLeader sends a command directly to core instead of on a lane, and waits for the result. See rpc.NeedsLeader.
func (s *Service) callLeader(ctx context.Context, m *rpc.Moderate) (*rpc.Result, *protocol.Error) {
	if err := s.requireIfKnown(rpc.ActionFeature(m.GetAction())); err != nil {
		return nil, err
	}
	if err := s.compareEpoch(ctx, m); err != nil {
		return nil, err
	}
	response, err := s.core.ModerateRoom(ctx, m)
	return s.leaderResult(m, response, err)
}

// leaderResult returns the result in the leader's response to a command, or the error for its sender.
func (s *Service) leaderResult(m *rpc.Moderate, response *rpc.ModerateResponse, err error) (*rpc.Result, *protocol.Error) {
	res := response.GetResult()
	switch code := protocol.Code(res.GetCode()); {
	case m.GetAction() == protocol.Clear && (err != nil || code == protocol.Timeout):
		return nil, protocol.Errorf(protocol.Timeout, "core did not answer in time, so the outcome is unknown; a second clear would also hide newer messages")
	case err != nil:
		return nil, moderateError(protocol.Timeout, nil)
	case code == protocol.OK:
		s.met.countModerated(m)
		return res, nil
	case res.GetSanction() != nil && res.GetItem() == nil:
		return nil, s.sanctionError(m.GetRoom(), res)
	default:
		refusal := moderateError(code, res)
		refusal.Message = cmp.Or(response.GetMessage(), refusal.Message)
		if code == protocol.Decided {
			refusal.Item = res.GetItem()
		}
		return nil, refusal
	}
}

// runAtLeader carries out a command of rpc.NeedsLeader.
func (c *Command) runAtLeader(ctx context.Context) (*wire.Moderated, *protocol.Error) {
	s := c.svc
	m := c.forCore

	if reply, err := c.shareReport(ctx); reply != nil || err != nil {
		return reply, err
	}

	// The admission check keeps users from reading a room, and not from moderating it. All these commands but one look at a
	// message.
	readRoom := m.GetRoom()
	if m.GetAction() == protocol.Clear {
		readRoom = ""
	}

	slot := slotFor(m.GetRoom(), m.GetRank() != uint32(rpc.Rank_MEMBER))
	if err := s.reserve(ctx, c.caller, readRoom, slot); err != nil {
		return nil, err
	}
	defer s.reading.Remove(slot, 1)

	isReviewDecision := m.GetAction() == protocol.Approve || m.GetAction() == protocol.Deny
	if isReviewDecision && m.GetItem() == 0 {
		if err := s.findHeld(ctx, m); err != nil {
			return nil, err
		}
	}

	if held := m.GetHeld(); held != nil && m.GetAction() == protocol.Approve && !s.reached(rpc.LevelSettings) {
		// This level has no review queue, so the edge publishes the message itself. It keeps the original key, so that a
		// second approval is a duplicate for as long as core remembers the key.
		msg := held.GetItem().GetMessage()
		c.held = &upstream.Message{
			User: msg.GetSender(), Name: msg.GetName(), Key: []byte(held.GetKey()), Kind: []byte(msg.GetKind()), Text: []byte(msg.GetText()), Data: msg.GetData(),
		}
		return c.await(ctx)
	}

	res, err := s.callLeader(ctx, m)
	if err != nil {
		return nil, err
	}

	reply := &wire.Moderated{Room: m.GetRoom(), Action: m.GetAction(), Seq: res.GetSeq()}
	if isReviewDecision {
		reply.Seq = res.GetItem().GetMessage().GetSeq()
		reply.Item = res.GetItem()
	} else if m.GetAction() == rpc.ActionRetractOwn {
		reply.Action = protocol.Retract
	}
	return reply, nil
}

// shareReport carries out a member's report of a message that a crowd reports. Both results are nil for other commands, and
// if core must be asked instead.
func (c *Command) shareReport(ctx context.Context) (*wire.Moderated, *protocol.Error) {
	s := c.svc
	m := c.forCore
	isMembersReport := m.GetAction() == protocol.Report && m.GetRank() == uint32(rpc.Rank_MEMBER) && !m.GetActorIsService()
	if !isMembersReport || c.local == nil || c.room.Feed || !s.reached(rpc.LevelSettings) {
		return nil, nil
	}
	reports, ok := c.local.SharesReport(m)
	if !ok {
		return nil, nil
	}

	shared := &call{access: c.access, slot: slotFor(c.name, false /* moderates */)}
	if err := shared.startShared(ctx, c.caller); err != nil {
		return nil, err
	}
	defer shared.end()

	response, failed := reports.Send(ctx, m, s.sendSharedReport)
	switch {
	case errors.Is(failed, hub.ErrAskCore):
		return nil, nil
	case errors.Is(failed, errNoSlot):
		return nil, tooManyRequests()
	}

	res, err := s.leaderResult(m, response, failed)
	if err != nil {
		return nil, err
	}
	return &wire.Moderated{Room: m.GetRoom(), Action: m.GetAction(), Seq: res.GetSeq()}, nil
}

var errNoSlot = errors.New("too many calls are waiting for core")

// sendSharedReport is the hub.ReportSender. The report takes the same slot as one that is not shared.
func (s *Service) sendSharedReport(ctx context.Context, m *rpc.Moderate) (*rpc.ModerateResponse, error) {
	slot := slotFor(m.GetRoom(), false /* moderates */)
	if !s.overload.Reserve(&s.reading, slot, 1) {
		return nil, errNoSlot
	}
	defer s.reading.Remove(slot, 1)

	// A leader of the last release would replace the epoch with its own.
	if err := s.compareEpoch(ctx, m); err != nil {
		epoch, _ := protocol.ParseEpoch(err.Epoch) // 0 if the refusal has none
		return &rpc.ModerateResponse{Result: &rpc.Result{Code: uint32(err.Code), Epoch: epoch}}, nil
	}
	return s.core.ModerateRoom(ctx, m)
}

// findHeld completes an approval or denial that names its message by a seq in the moderation feed. It sets m.Item to
// the message's id in the review queue. A message that was held before the cluster had review queues has no id, so
// then it sets m.Held to the message itself.
func (s *Service) findHeld(ctx context.Context, m *rpc.Moderate) *protocol.Error {
	held, details, err := s.readHeld(ctx, m)
	if err != nil {
		return err
	}

	m.Epoch = 0 // it was that of the feed
	m.Item = details.Item
	if m.GetItem() != 0 {
		return nil
	}

	if details.Truncated && m.GetAction() == protocol.Approve {
		return protocol.Errorf(protocol.BadArgument, "message %d of %s was too large to be stored completely; ask its sender to send it again", m.GetSeq(), protocol.FeedRoom(m.GetRoom()))
	}
	m.Held = &rpc.Held{Key: details.Key, Item: &wire.ReviewItem{
		Message: &wire.Message{Sender: held.GetSender(), Name: held.GetName(), Kind: details.Kind, Text: held.GetText(), Data: details.Data},
		Rule:    details.Set, Match: details.Match, Categories: details.Categories, Reason: details.Reason,
	}}
	return nil
}

// readHeld reads a message that waits for approval from a room's moderation feed.
func (s *Service) readHeld(ctx context.Context, approval *rpc.Moderate) (*wire.Message, *moderationItem, *protocol.Error) {
	room, seq := approval.GetRoom(), approval.GetSeq()
	// Core may see an approval only as a publish by the author, and would miss a ban of the moderator. So list the members
	// on the moderator's behalf first: core refuses that for a banned user.
	members, err := s.core.ListMembers(ctx, &rpc.MembersRequest{Room: room, Limit: 1, User: approval.GetActor(), Rank: approval.GetRank()})
	if refusal := s.banRefusal(room, members, err); refusal != nil {
		return nil, nil, refusal
	}

	moderationFeed := protocol.FeedRoom(room)
	page, err := s.core.ReadHistory(ctx, &rpc.HistoryRequest{Room: moderationFeed, Epoch: approval.GetEpoch(), From: seq, Limit: 1, MaxBytes: pageBytes})
	if err != nil {
		return nil, nil, AsError(err)
	}
	if code := protocol.Code(page.GetCode()); code == protocol.NotFound {
		return nil, nil, protocol.Errorf(code, "no message is held in this room; seq is that of a held message in %s", moderationFeed)
	} else if code != protocol.OK {
		return nil, nil, pageError(code, page)
	}

	_, body, _, ok := protocol.NextRecord(page.GetRecords())
	held := &wire.Message{}
	if !ok || proto.Unmarshal(body, held) != nil || held.GetSeq() != seq {
		return nil, nil, DamagedPage()
	}

	if held.GetKind() != protocol.KindHeld {
		return nil, nil, protocol.Errorf(protocol.BadArgument, "message %d of %s was not held", seq, moderationFeed)
	}

	details := &moderationItem{}
	if err := json.Unmarshal(held.GetData(), details); err != nil || protocol.CheckKey(details.Key) != nil || protocol.CheckKind(details.Kind) != nil {
		return nil, nil, protocol.Errorf(protocol.BadArgument, "the data that %s has about message %d cannot be read", moderationFeed, seq)
	}
	if details.Room != room {
		return nil, nil, protocol.Errorf(protocol.BadArgument, "message %d of %s was sent to another room", seq, moderationFeed)
	}
	return held, details, nil
}
