package core_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

// brief returns each message as its sender and its text, or its placeholder.
func brief(messages []*wire.Message) (list []string) {
	for _, m := range messages {
		text := m.GetText() + m.GetGone()
		if m.GetPurge() != "" {
			text += fmt.Sprintf("(purges %s and %d)", m.GetPurge(), m.GetRetracts())
		}
		list = append(list, m.GetSender()+" "+text)
	}
	return list
}

func TestPurgePersistsAfterLeaderIsLost(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	leader, follower := c.roles(1)
	c.awaitLevel(rpc.Level)
	e := c.attach(follower, 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	for i := range 3 {
		e.publish(room, "eve", fmt.Sprint("k", i), "spam")
		e.publish(room, "ann", fmt.Sprint("k", i), fmt.Sprint("hello ", i))
	}
	e.send(moderateCommand(t, &rpc.Moderate{Room: room, Actor: "mia", Rank: 1, Action: "ban", User: "eve", Seq: 5, Purge: true}))
	if r := e.last(); r.GetCode() != 0 || r.GetSeq() != 7 {
		t.Fatalf("banned: %v", r)
	}
	e.publish(room, "eve", "k9", "spam")
	if code := e.lastCode(); code != protocol.Banned {
		t.Fatalf("a banned user's publish: %s", code)
	}
	c.operate(follower, &rpc.Moderate{Room: room, Action: "purge", User: "ann", Reason: "on request"})
	want := []string{
		"eve retracted", "ann retracted", "eve retracted", "ann retracted", "eve retracted", "ann retracted",
		"mia (purges eve and 5)", "operator on request(purges ann and 8)",
	}
	check := func(n *node) {
		t.Helper()
		if got := brief(c.history(n, room, uint64(len(want)))); !slices.Equal(got, want) {
			t.Errorf("%s has %q", n.cfg.Node, got)
		}
	}
	for _, n := range c.nodes {
		check(n)
	}
	leader.kill(t)
	e.publish(room, "ann", "k9", "back")
	if r := e.last(); r.GetSeq() != 9 {
		t.Fatalf("published after the leader was lost: %v", r)
	}
	want = append(want, "ann back")
	c.start(leader) // loads its own store
	for _, n := range c.nodes {
		c.ready(n)
		check(n)
	}
}

func TestPurgeNeedsLevel(t *testing.T) {
	t.Parallel()
	c, n := startFirstRelease(t)
	room := roomOf(t, c.attach(n, 7, 1).welcome.GetState(), 1, "lobby")
	for _, m := range []*rpc.Moderate{{Action: "purge", User: "eve"}, {Action: "ban", User: "eve", Purge: true}} {
		m.Room = room
		res, err := c.operator(n).ModerateRoom(t.Context(), m)
		if err != nil || protocol.Code(res.GetResult().GetCode()) != protocol.Unsupported || !strings.Contains(res.GetMessage(), "barrage core level") {
			t.Errorf("%v was answered %v, %v", m, res, err)
		}
	}
	c.operate(n, &rpc.Moderate{Room: room, Action: "ban", User: "eve"})
}
