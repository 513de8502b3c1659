package core_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The leaders move to a new home while publishes continue, and return there after a restart of all nodes.
func TestLeadersFollowANewHome(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	eventually(t, "the cluster has reached its level", func() bool { return c.leads(shards.ControlID).AtFirstLevel() == nil })
	home := c.follows(1)
	e := c.attach(home, 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	set := func(region string) *rpc.ControlResult {
		res, err := c.operator(c.leads(shards.ControlID)).SetPlacement(t.Context(), &rpc.ChangePlacement{Name: rpc.DefaultPlacement, Home: &region})
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	if res := set("mars"); protocol.Code(res.GetCode()) != protocol.BadArgument || !strings.Contains(res.GetMessage(), "r1, r2, r3") {
		t.Errorf("a region without nodes: %v", res)
	}
	if res := set(home.cfg.Region); res.GetCode() != 0 {
		t.Fatal(res)
	}
	atHome := func() bool {
		return !slices.ContainsFunc([]uint32{1, 2}, func(shard uint32) bool { return c.leads(shard) != home })
	}
	sent := 0
	eventually(t, "the leaders are at home", func() bool {
		e.publish(room, fmt.Sprint("user", sent%50), fmt.Sprint("k", sent), fmt.Sprint("m", sent))
		sent++
		return atHome()
	})
	for i, r := range e.published() {
		if r.GetCode() != 0 || r.GetSeq() != uint64(i+1) {
			t.Fatalf("publish %d: %v", i, r)
		}
	}
	c.restart(c.nodes...)
	eventually(t, "the leaders are at home again", atHome)
}

func TestHomeCannotBeChangedWhileOlderReleaseMayRun(t *testing.T) {
	t.Parallel()
	c, n := startFirstRelease(t)
	res, err := c.operator(n).SetPlacement(t.Context(), &rpc.ChangePlacement{Name: rpc.DefaultPlacement, Home: &n.cfg.Region})
	if err != nil || protocol.Code(res.GetCode()) != protocol.Forbidden {
		t.Errorf("got %v, %v", res, err)
	}
}
