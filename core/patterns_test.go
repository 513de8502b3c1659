package core_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestSanctionForAllRoomsOfPattern(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	follower := c.follows(1)
	c.awaitLevel(rpc.Level)
	e := c.attach(follower, 7, 1)
	state := e.welcome.GetState()
	here := roomOf(t, state, 1, "live")
	e.publish(here, "eve", "k1", "spam")
	if r := e.last(); r.GetCode() != 0 {
		t.Fatalf("publish: %v", r)
	}
	c.operate(follower, &rpc.Moderate{Room: "live*", Action: "ban", User: "eve", Reason: "spam"})
	key := 0
	code := func(room string) protocol.Code {
		key++
		e.publish(room, "eve", fmt.Sprint("try", key), "spam")
		return e.lastCode()
	}
	eventually(t, "eve is banned in the room", func() bool { return code(here) == protocol.Banned })
	if got := code(roomOf(t, state, 1, "lobby")); got != protocol.OK {
		t.Errorf("in a room that the pattern does not match: %s", got)
	}

	client := rpc.NewCoreClient(c.dial(follower, pki.Edge, "edge"))
	for user, want := range map[string]protocol.Code{"eve": protocol.Banned, "ann": protocol.OK} {
		eventually(t, user+" reads history", func() bool {
			page, err := client.ReadHistory(t.Context(), &rpc.HistoryRequest{Room: here, User: user})
			return err == nil && protocol.Code(page.GetCode()) == want
		})
	}
	op := c.operator(follower)
	for _, room := range []string{here, "*"} {
		m, err := op.RoomModeration(t.Context(), &rpc.HeadRequest{Room: room})
		if err != nil || len(m.GetSanctions()) != 1 || m.GetSanctions()[0].GetRooms() != "live*" || m.GetSanctions()[0].GetActor() != "op" {
			t.Errorf("sanctions of %s: %v, %v", room, m, err)
		}
	}
	res, err := op.ModerateRoom(t.Context(), &rpc.Moderate{Room: here, Action: "unban", User: "eve"})
	if err != nil || protocol.Code(res.GetResult().GetCode()) != protocol.Forbidden || !strings.Contains(res.GetMessage(), "barrage room unban 'live*' eve") {
		t.Errorf("lifted in one room: %v, %v", res, err)
	}

	c.leads(1).kill(t)
	eventually(t, "eve is still banned under the next leader", func() bool { return code(here) == protocol.Banned })
	c.operate(follower, &rpc.Moderate{Room: "live*", Action: "unban", User: "eve"})
	eventually(t, "eve may publish again", func() bool { return code(here) == protocol.OK })
}

func TestUseOfSanctionsForPatternsIsExported(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.awaitLevel(rpc.Level)
	n := c.nodes[0]

	c.operate(n, &rpc.Moderate{Room: "live*", Action: "ban", User: "eve"})

	eventually(t, "the ban to count", func() bool {
		families, err := n.registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if f.GetName() == "barrage_core_pattern_sanctions_used_ratio" {
				return f.GetMetric()[0].GetGauge().GetValue() == 1.0/rpc.MaxPatternSanctions
			}
		}
		return false
	})
}

// A core node of the first release would stop at the command.
func TestSanctionForPatternNeedsLevel(t *testing.T) {
	t.Parallel()
	c, n := startFirstRelease(t)
	res, err := c.operator(n).ModerateRoom(t.Context(), &rpc.Moderate{Room: "live*", Action: "ban", User: "eve"})
	if err != nil || protocol.Code(res.GetResult().GetCode()) != protocol.Unsupported || !strings.Contains(res.GetMessage(), "needs level 2") {
		t.Errorf("%v, %v", res, err)
	}
}
