package edgenode

import (
	"net/http"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/wire"
)

// react reacts in the lobby, and returns the code of the reply.
func (c *peer) react(kind string, count uint32) protocol.Code {
	c.t.Helper()
	f := c.call(&wire.ClientFrame{Command: &wire.ClientFrame_React{React: &wire.React{Room: "lobby", Kind: kind, Count: count}}})
	return code(f)
}

func (c *peer) wantReaction(kind string, count uint32, want protocol.Code) {
	c.t.Helper()
	if got := c.react(kind, count); got != want {
		c.t.Fatalf("%d of %q: %v, want %v", count, kind, got, want)
	}
}

// waitTotal waits for totals that begin with this one.
func (c *peer) waitTotal(kind string, total uint64) {
	c.t.Helper()
	c.wait("the total of "+kind, func(f *wire.ServerFrame) bool {
		list := f.GetReactions().GetTotals()
		return len(list) > 0 && list[0].GetKind() == kind && list[0].GetTotal() == total
	})
}

func TestReactionsReachOnlyThoseWhoWatch(t *testing.T) {
	skipIfShort(t, "waits for timers")
	core := startCore(t)
	e := startEdge(t, core)
	ann, bob := enter(t, e, "ws-json", "ann"), enter(t, e, "tcp", "bob")
	ann.join("lobby")
	bob.join("lobby")
	bob.call(&wire.ClientFrame{Command: &wire.ClientFrame_WatchReactions{WatchReactions: &wire.WatchReactions{Room: "lobby"}}})
	wall := events(t, e, "/v1/rooms/lobby/events?reactions=true").next
	wanted(t, wall, "reactions", `{"kind":"heart"}`)

	core.Silence(true) // the sum is applied but not answered, so the edge repeats it
	ann.wantReaction("heart", 3, protocol.OK)
	bob.waitTotal("heart", 3)
	wanted(t, wall, "reactions", `{"kind":"heart","total":3}`)
	ann.wantReaction("heart", 0, protocol.OK)
	core.Silence(false)
	core.Reset()
	bob.waitTotal("heart", 4)

	core.Policy(func(p *rpc.Policy) { p.Reactions = []string{"goal"} })
	bob.waitTotal("goal", 0)
	ann.wantReaction("heart", 1, protocol.BadArgument)
	if r := events(t, e, "/v1/rooms/lobby/events?reactions=perhaps"); r.status != http.StatusBadRequest {
		t.Errorf("a bad value of reactions: status %d", r.status)
	}
	if len(ann.received(func(f *wire.ServerFrame) bool { return f.GetReactions() != nil })) > 0 {
		t.Error("a client that has not asked for reactions got them")
	}
}

func TestReactionsAreRefused(t *testing.T) {
	core := moderated(t)
	e := startEdge(t, core)
	eve, mia := enter(t, e, "ws-proto", "eve"), enter(t, e, "tcp", "mia")
	becomes := func(c *peer, want protocol.Code) {
		t.Helper()
		await.True(t, "a reaction is refused with "+want.Name(), func() bool { return c.react("heart", protocol.MaxReactionCount) == want })
	}
	eve.wantReaction("heart", 1, protocol.NotJoined)
	eve.join("lobby")
	mia.join("lobby")
	eve.wantReaction("buy-my-coins", 1, protocol.BadArgument)
	eve.wantReaction("heart", protocol.MaxReactionCount+1, protocol.BadArgument)
	becomes(eve, protocol.RateLimited)
	mia.wantReaction("heart", protocol.MaxReactionCount, protocol.OK)
	core.Policy(func(p *rpc.Policy) { p.Role = protocol.RoleMuted })
	becomes(eve, protocol.Muted)
	core.Policy(func(p *rpc.Policy) { p.Role = "" })
	becomes(eve, protocol.RateLimited)
	mia.call(moderate(protocol.Mute, user("eve")))
	becomes(eve, protocol.Muted)
	mia.call(moderate(protocol.Ban, user("eve")))
	becomes(eve, protocol.NotJoined)
	core.Policy(func(p *rpc.Policy) { p.Reactions = []string{"off"} })
	becomes(mia, protocol.Forbidden)
}

func TestReactionsWaitForTheClustersLevel(t *testing.T) {
	core := startCore(t)
	core.Level(1)
	ann := enter(t, startEdge(t, core), "tcp", "ann")
	ann.join("lobby")
	ann.wantReaction("heart", 1, protocol.Unsupported)
}
