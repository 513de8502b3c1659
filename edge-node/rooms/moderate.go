package rooms

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A Command is a moderator's command that has been checked.
type Command struct {
	svc *Service
	m   *rpc.Moderate
	// An approval has the message that it publishes.
	held *upstream.Message
}

// Moderate checks a moderator's command. A command to approve a message needs Approve too.
func (s *Service) Moderate(c Caller, m *wire.Moderate) (*Command, *protocol.Error) {
	may, err := s.Allowed(c, token.Moderate, m.GetRoom())
	if err != nil {
		return nil, err
	}
	if c.Claims().May(token.Manage, m.GetRoom()) {
		may.Rank = s.rankOfBackEnd()
	}
	return s.command(c.Claims(), may.Rank, m)
}

// rankOfBackEnd returns the rank with which a token with the verb manage moderates.
func (s *Service) rankOfBackEnd() rpc.Rank {
	if s.reached(rpc.LevelBackEnd) {
		return rpc.Rank_BACK_END
	}
	return rpc.Rank_OWNER
}

// command checks the arguments of a command, and converts it for core.
func (s *Service) command(claims *auth.Claims, rank rpc.Rank, m *wire.Moderate) (*Command, *protocol.Error) {
	if err := s.checkModerate(m); err != nil {
		return nil, err
	}
	if action := m.GetAction(); (action == protocol.Mute || action == protocol.Ban) && s.immune(claims, rank, m.GetRoom(), m.GetUser()) {
		return nil, protocol.Errorf(protocol.Forbidden, "a %s applies only to users with a lower role than yours, so this one would have no effect; ask an owner or the operator", action)
	}
	return &Command{svc: s, m: &rpc.Moderate{
		Room: m.GetRoom(), Actor: claims.User, Name: claims.Name, Rank: uint32(rank), Action: m.GetAction(), User: m.GetUser(),
		Seq: m.GetSeq(), DurationMs: m.GetDurationMs(), Reason: m.GetReason(), Purge: m.GetPurge(),
	}}, nil
}

// immune reports whether this edge knows that a sanction with a rank would not apply to a user.
// It knows the role in a user's token only while the user is in the room here.
func (s *Service) immune(actor *auth.Claims, rank rpc.Rank, room, user string) bool {
	target := &auth.Claims{User: user}
	if user == actor.User {
		target = actor
	}
	r := s.hub.Room(room)
	return roleIn(target, s.policies.of(room), room).Rank >= rank || r != nil && r.Immune(user, rank)
}

func (s *Service) checkModerate(m *wire.Moderate) *protocol.Error {
	if err := protocol.CheckModeration(m.GetAction(), m.GetUser(), m.GetPurge(), m.GetSeq(), m.GetDurationMs(), m.GetReason()); err != nil {
		return AsError(err)
	}
	if (m.GetPurge() || m.GetAction() == protocol.Purge) && s.core.State().GetLevel() < rpc.LevelPurge {
		return protocol.Errorf(protocol.Unsupported, "not all servers can remove everything that a user wrote, because they are being upgraded; retract single messages until then")
	}
	if action, lift := strings.CutPrefix(m.GetAction(), "un"); lift {
		if x := s.core.State().GetSanctions().Covering(m.GetRoom(), m.GetUser(), action); x != nil {
			return protocol.Errorf(protocol.Forbidden, "an operator has given this %s, for all rooms of %s; ask the operator to lift it", action, x.GetRooms())
		}
	}
	return nil
}

// Send sends the command to core. If it returns nil, done is called once with the outcome, and
// must not block.
func (c *Command) Send(done func(*wire.Moderated, *protocol.Error)) *protocol.Error {
	s, m := c.svc, c.m
	deadline := time.Now().Add(s.limits.PublishTimeout)
	answered := func(r *rpc.Result) {
		if protocol.Code(r.GetCode()) != protocol.OK {
			done(nil, c.refusal(r))
			return
		}
		s.met.moderated.WithLabelValues(m.GetAction()).Inc()
		reply := &wire.Moderated{Room: m.GetRoom(), Action: m.GetAction(), Seq: r.GetSeq()}
		banned := m.GetAction() == rpc.ActionOut && r.GetDuplicate() // for longer than it is taken out
		if m.GetDurationMs() != 0 && m.GetAction() != protocol.Slow && c.held == nil && !banned {
			reply.UntilMs = r.GetTimeMs() + int64(m.GetDurationMs())
		}
		done(reply, nil)
	}
	if c.held != nil {
		return s.core.Publish(upstream.Publish{Room: m.GetRoom(), Deadline: deadline, Owner: &approvedPublish{answered}}, c.held)
	}
	m.DeadlineMs = deadline.UnixMilli()
	return s.core.Moderate(m, answered)
}

// refusal returns the error for a command that core did not carry out.
func (c *Command) refusal(r *rpc.Result) *protocol.Error {
	code := protocol.Code(r.GetCode())
	if c.held == nil && r.GetSanction() != nil {
		return hub.Refusal(c.m.GetRoom(), r.GetSanction())
	}
	if c.held == nil || code == protocol.Timeout || code == protocol.Unavailable {
		return moderateError(code, r)
	}
	err := publishError(code, r) // the error that the author would get
	if code == protocol.Muted || code == protocol.Banned {
		err.Message = fmt.Sprintf("the message's author is %s in this room; lift that first", code)
	}
	return err
}

// An approvedPublish is the upstream.Owner of an approved message.
type approvedPublish struct{ answered func(*rpc.Result) }

func (a *approvedPublish) Answered(_ *upstream.Publish, r *rpc.Result) { a.answered(r) }
func (*approvedPublish) Flush()                                        {}

// Approve prepares to read the held message that an approval names. The command that the read
// returns publishes the message under its author's name and original key, so a second approval
// does not publish it twice while core remembers the key.
func (s *Service) Approve(c Caller, approval *Command) (Read[*Command], *protocol.Error) {
	return limited(s, c, "", func(ctx context.Context) (*Command, *protocol.Error) {
		held, about, err := s.readHeld(ctx, approval.m)
		if err != nil {
			return nil, err
		}
		return &Command{svc: s, m: approval.m, held: &upstream.Message{
			User: held.GetSender(), Name: held.GetName(), Key: []byte(about.Key), Kind: []byte(about.Kind), Text: []byte(held.GetText()), Data: about.Data,
			Service: s.reached(rpc.LevelSlowMode),
		}}, nil
	})
}

// readHeld reads a message that waits for approval from a room's moderation feed.
func (s *Service) readHeld(ctx context.Context, approval *rpc.Moderate) (*wire.Message, *moderationItem, *protocol.Error) {
	room, seq := approval.GetRoom(), approval.GetSeq()
	// Core sees an approval as a publish of the author, so it is asked here whether the moderator is banned.
	members, err := s.core.ListMembers(ctx, &rpc.MembersRequest{Room: room, Limit: 1, User: approval.GetActor(), Rank: approval.GetRank()})
	if err != nil {
		return nil, nil, AsError(err)
	}
	if members.GetBan() != nil {
		return nil, nil, hub.Refusal(room, members.GetBan())
	}
	moderationFeed := protocol.FeedRoom(room)
	page, err := s.core.ReadHistory(ctx, &rpc.HistoryRequest{Room: moderationFeed, From: seq, Limit: 1, MaxBytes: pageBytes})
	if err != nil {
		return nil, nil, AsError(err)
	}
	if code := protocol.Code(page.GetCode()); code == protocol.NotFound {
		return nil, nil, protocol.Errorf(code, "no message is held in this room; seq is that of a held message in %s", moderationFeed)
	} else if code != protocol.OK {
		return nil, nil, pageError(code, page)
	}
	_, b, _, ok := protocol.NextRecord(page.GetRecords())
	held, about := &wire.Message{}, &moderationItem{}
	if !ok || proto.Unmarshal(b, held) != nil || held.GetSeq() != seq {
		return nil, nil, DamagedPage()
	}
	if held.GetKind() != protocol.KindHeld {
		return nil, nil, protocol.Errorf(protocol.BadArgument, "message %d of %s was not held", seq, moderationFeed)
	}
	if err := json.Unmarshal(held.GetData(), about); err != nil || protocol.CheckKey(about.Key) != nil || protocol.CheckKind(about.Kind) != nil {
		return nil, nil, protocol.Errorf(protocol.BadArgument, "the data that %s has about message %d cannot be read", moderationFeed, seq)
	}
	switch {
	case about.Room != room:
		return nil, nil, protocol.Errorf(protocol.BadArgument, "message %d of %s was sent to another room", seq, moderationFeed)
	case about.Cut:
		return nil, nil, protocol.Errorf(protocol.BadArgument, "message %d of %s was too large to be stored completely; ask its sender to send it again", seq, moderationFeed)
	}
	return held, about, nil
}
