package rooms

import (
	"context"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/action"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A Command is a moderator's command that has been checked.
type Command struct {
	svc *Service
	m   *rpc.Moderate
	// Below rpc.LevelSettings, an approval has the message that it publishes.
	held *upstream.Message
}

// Moderate checks a command of a moderator, or one that members may send too.
func (s *Service) Moderate(c Caller, m *wire.Moderate) (*Command, *protocol.Error) {
	room := m.GetRoom()
	may, denied := s.Allowed(c, token.Moderate, room)
	if denied == nil {
		return s.command(c.Claims(), s.rankOf(c, room, may), m)
	}
	a, _ := rpc.ActionOf(m.GetAction())
	forMembers := a.Members && a.FromClient()
	own := a.Name == protocol.Retract && may.Policy.GetRetractOwn()
	if denied.Code != protocol.Forbidden || protocol.IsFeed(room) || !forMembers && !own {
		return nil, denied
	}
	if _, err := s.allowed(c, token.Join, room); err != nil {
		return nil, err
	}
	if own && m.GetReason() != "" {
		return nil, protocol.Errorf(protocol.BadArgument, "only moderators can give a reason for a retraction; leave it out")
	}
	command, err := s.command(c.Claims(), rpc.Rank_MEMBER, m)
	if own && err == nil {
		command.m.Action = rpc.ActionRetractOwn
	}
	return command, err
}

// Waits reports whether the command is carried out by Call. All others are by Send.
func (c *Command) Waits() bool { return rpc.NeedsLeader(c.m.GetAction()) }

// rankOf returns the rank with which a caller moderates.
func (s *Service) rankOf(c Caller, room string, may Permission) rpc.Rank {
	if c.Claims().May(token.Manage, room) {
		return s.rankOfBackEnd()
	}
	return may.Rank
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
	if err := s.checkModerate(claims, m); err != nil {
		return nil, err
	}
	a, _ := rpc.ActionOf(m.GetAction())
	if a.Duration == action.Sanction && s.immune(claims, rank, m.GetRoom(), m.GetUser()) {
		return nil, protocol.Errorf(protocol.Forbidden, "a %s applies only to users with a lower role than yours, so this one would have no effect; ask an owner or the operator", a.Name)
	}
	return &Command{svc: s, m: &rpc.Moderate{
		Room: m.GetRoom(), Actor: claims.User, Name: s.ShownName(m.GetRoom(), claims.Name), Rank: uint32(rank), Action: m.GetAction(), User: m.GetUser(),
		Seq: m.GetSeq(), DurationMs: m.GetDurationMs(), Reason: m.GetReason(), Purge: m.GetPurge(), Item: m.GetItem(),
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
	settings, _ := s.settings.current(room)
	return roleIn(target, s.policies.of(room), settings, room).Rank >= rank || r != nil && r.Immune(user, rank)
}

func (s *Service) checkModerate(claims *auth.Claims, m *wire.Moderate) *protocol.Error {
	if err := protocol.CheckModerateCommand(m); err != nil {
		return AsError(err)
	}
	if (m.GetPurge() || m.GetAction() == protocol.Purge) && s.core.State().GetLevel() < rpc.LevelPurge {
		return protocol.Errorf(protocol.Unsupported, "not all servers can remove everything that a user wrote, because they are being upgraded; retract single messages until then")
	}
	a, _ := rpc.ActionOf(m.GetAction())
	if !a.NeedsLeader && a.Level > rpc.AsLevel(s.core.State().GetLevel()) { // core checks the level of the others
		return tooEarly(a.Name)
	}
	if a.Lifts != "" && claims.Reaches(m.GetUser()) { // the refusal would tell of another application's user
		if x := s.core.State().GetSanctions().Covering(m.GetRoom(), m.GetUser(), a.Lifts); x != nil {
			return protocol.Errorf(protocol.Forbidden, "an operator has given this %s, for all rooms of %s; ask the operator to lift it", a.Lifts, x.GetRooms())
		}
	}
	return nil
}

// Send sends the command to core. If it returns nil, done is called once with the outcome, and
// must not block.
func (c *Command) Send(done func(*wire.Moderated, *protocol.Error)) *protocol.Error {
	s, m := c.svc, c.m
	deadline := time.Now().Add(s.limits.PublishTimeout)
	onResult := func(r *rpc.Result) {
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
		return s.core.Publish(upstream.Publish{Room: m.GetRoom(), Deadline: deadline, Owner: &approvedPublish{onResult}, Class: overload.Moderation}, c.held)
	}
	m.DeadlineMs = deadline.UnixMilli()
	return s.core.Moderate(m, onResult)
}

// await is Send for a caller that can wait.
func (c *Command) await(ctx context.Context) (*wire.Moderated, *protocol.Error) {
	type outcome struct {
		reply *wire.Moderated
		err   *protocol.Error
	}
	response := make(chan outcome, 1)
	if err := c.Send(func(reply *wire.Moderated, err *protocol.Error) { response <- outcome{reply, err} }); err != nil {
		return nil, err
	}
	select {
	case o := <-response:
		return o.reply, o.err
	case <-ctx.Done():
	case <-c.svc.ctx.Done():
	}
	return nil, moderateError(protocol.Timeout, nil)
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
type approvedPublish struct{ onResult func(*rpc.Result) }

func (a *approvedPublish) OnResult(_ *upstream.Publish, r *rpc.Result) { a.onResult(r) }
func (*approvedPublish) Flush()                                        {}
