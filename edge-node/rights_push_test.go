package edgenode

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// lobby returns the lobby's state and the client's rights, as the frames so far describe them.
func (c *peer) lobby() *wire.RoomState {
	known := &wire.RoomState{}
	for _, f := range c.received(func(f *wire.ServerFrame) bool { return f.GetJoined() != nil || f.GetRoom() != nil }) {
		next := proto.CloneOf(f.GetRoom())
		if j := f.GetJoined(); j != nil {
			next = proto.CloneOf(j.GetState())
			next.Role, next.Rights = j.GetRole(), j.GetRights()
		}
		if next.GetRights() == nil {
			next.Role, next.Rights = known.GetRole(), known.GetRights()
		}
		known = next
	}
	return known
}

// rightsText formats rights as "role/rights.role can mute".
func rightsText(s *wire.RoomState) string {
	text := fmt.Sprintf("%s/%s %s", s.GetRole(), s.GetRights().GetRole(), strings.Join(s.GetRights().GetCan(), ","))
	switch mute := s.GetRights().GetMute(); {
	case mute.GetCode() != 0:
		text += " " + protocol.Code(mute.GetCode()).Name()
	case mute != nil:
		text += fmt.Sprintf(" %s until %d", mute.GetReason(), mute.GetUntilMs())
	}
	return text
}

func TestPushedRightsMatchFreshJoin(t *testing.T) {
	core := startCore(t)
	sign, trust := signer(t)
	e := startEdge(t, core, trust)
	annToken := sign("ann", time.Hour, token.Grant{Pattern: "*", Role: "member"})
	ann, bob := dial(t, e, "ws-json"), dial(t, e, "tcp")
	ann.call(connect(annToken))
	bob.call(connect(sign("bob", time.Hour, token.Grant{Pattern: "*", Role: "owner"})))
	ann.join("lobby")
	bob.join("lobby")

	knows := func(after, want string) {
		t.Helper()
		await.Success(t, "ann's rights after "+after, func() error {
			if got := rightsText(ann.lobby()); got != want {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return nil
		})
		fresh := dial(t, e, "ws-proto")
		defer fresh.conn.Close()
		fresh.call(connect(annToken))
		fresh.join("lobby")
		await.True(t, "a new join says the same after "+after, func() bool { return proto.Equal(ann.lobby(), fresh.lobby()) })
	}
	sanction := func(action, reason string, ms uint64) int64 {
		return core.Moderate(&rpc.Moderate{Room: "lobby", Action: action, User: "ann", Rank: uint32(rpc.Rank_OWNER), Reason: reason, DurationMs: ms}).GetTimeMs() + int64(ms)
	}
	newToken := func(grant token.Grant) {
		annToken = sign("ann", time.Hour, grant)
		ann.call(refresh(annToken))
	}
	const member = "member/member publish,react,history,members,report"
	knows("the join", member)
	sanction(protocol.Mute, "spam", 0)
	knows("a mute", "muted/member history,members,report spam until 0")
	until := sanction(protocol.Mute, "noise", 60_000)
	knows("another mute", fmt.Sprint("muted/member history,members,report noise until ", until))
	refused := ann.call(publish("lobby", "k", "hi")).GetError()
	if got := refused.GetSanction().GetUntilMs(); got != until {
		t.Errorf("refused.Sanction.UntilMs: got %v, want %v", got, until)
	}
	if got := refused.GetSanction().GetReason(); got != "noise" {
		t.Errorf("refused.Sanction.Reason: got %q, want %q", got, "noise")
	}
	if refused.GetRetryAfterMs() == 0 {
		t.Error("refused.RetryAfterMs: got 0, want it set")
	}

	core.PolicyAhead(func(p *rpc.Policy) { p.Moderators, p.SlowModeMs = []string{"ann"}, 500 })
	knows("a promotion below the mute's rank", fmt.Sprint("muted/moderator history,members,moderate,report noise until ", until))
	core.PolicyAhead(func(p *rpc.Policy) { p.Moderators, p.Role = nil, protocol.RoleMuted })
	knows("a policy that mutes", "muted/member history,members,report forbidden")
	sanction(protocol.Unmute, "", 0)
	core.PolicyAhead(func(p *rpc.Policy) { p.Role = "" })
	knows("the end of both", member)
	core.Sanction(&rpc.Sanction{User: "ann", Action: protocol.Mute, Rooms: "lob*", Rank: uint32(rpc.Rank_OPERATOR), Reason: "everywhere"})
	knows("a mute for a pattern", "muted/member history,members,report everywhere until 0")
	core.Sanction()
	knows("its end", member)
	newToken(token.Grant{Pattern: "*", Verbs: []string{token.Join}})
	knows("a token that only joins", "member/member report")
	core.PolicyAhead(func(p *rpc.Policy) { p.Verbs = []string{token.Publish} })
	knows("a policy with verbs", "member/member publish,react,report")
	if pushes := bob.received(func(f *wire.ServerFrame) bool { return f.GetRoom().GetRights() != nil }); len(pushes) > 0 {
		t.Errorf("bob's rights never changed, but he got %v", pushes)
	}
	core.Level(rpc.LevelReactions - 1)
	knows("a level without reactions", "member/member publish")
	core.Level(rpc.LevelReactions)
	knows("a level with reactions", "member/member publish,react")
	core.PolicyAhead(func(p *rpc.Policy) { p.Reactions = []string{"off"} })
	knows("a policy without reactions", "member/member publish")
}

// The end of a moderator's mute must not tell a user whose role is muted that it may publish.
func TestUnmuteIsOnlyReportedWhenNoMuteIsLeft(t *testing.T) {
	core := startCore(t)
	core.Policy(func(p *rpc.Policy) { p.Role = protocol.RoleMuted })
	ann := enter(t, startEdge(t, core), "tcp", "ann")
	ann.join("lobby")
	for i, action := range []string{protocol.Mute, protocol.Unmute} {
		core.Moderate(&rpc.Moderate{Room: "lobby", Action: action, User: "ann", Rank: 1})
		core.Moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Slow, DurationMs: uint64(i + 1), Rank: 1})
		await.True(t, "the edge has heard of "+action, func() bool { return ann.lobby().GetSlowModeMs() == uint32(i+1) })
	}
	err := ann.call(publish("lobby", "k", "hi")).GetError()
	if protocol.Code(err.GetSanction().GetCode()) != protocol.Forbidden {
		t.Errorf("refused with %v", err)
	}
	if notice := ann.received(func(f *wire.ServerFrame) bool { return f.GetSanction() != nil }); len(notice) > 0 {
		t.Errorf("got %v", notice)
	}
}
