package core_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// setRegion changes the state of a region through a node.
func (c *cluster) setRegion(n *node, name, state, expect string) *rpc.ControlResult {
	c.t.Helper()
	send := func() (*rpc.ControlResult, error) {
		return c.operator(n).SetRegion(c.t.Context(), &rpc.PutRegion{Region: &rpc.Region{Name: name, State: state}, Expect: expect})
	}
	hasState := func(control *rpc.ControlState) bool {
		return slices.ContainsFunc(control.GetRegions(), func(r *rpc.Region) bool { return r.GetName() == name && r.GetState() == state })
	}

	// If the region has the state already, finding it later does not show that this change was applied.
	hadState := hasState(c.newest())
	return c.tryChange("set the region", send, func(control *rpc.ControlState) bool { return !hadState && hasState(control) })
}

// While a region is being drained, its leaders move to other regions, and publishes continue. They stay away until
// the region is active again.
func TestLeadersLeaveARegion(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	all := []uint32{shards.ControlID, 1, 2}
	leader := c.leads(1)
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == leader })
	left := leader.cfg.Region
	e := c.attach(others[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")

	if res := c.setRegion(others[0], left, rpc.RegionDraining, rpc.RegionActive); res.GetCode() != 0 {
		t.Fatalf("drain: %v", res)
	}
	if res := c.setRegion(others[1], left, rpc.RegionDraining, rpc.RegionActive); protocol.Code(res.GetCode()) != protocol.EpochChanged {
		t.Errorf("drained twice: %v", res)
	}
	began, sent := time.Now(), 0
	eventually(t, "no shard has its leader in the region", func() bool {
		e.publish(room, fmt.Sprint("user", sent%50), fmt.Sprint("k", sent), fmt.Sprint("m", sent))
		sent++
		return !slices.ContainsFunc(all, func(shard uint32) bool { return c.leads(shard) == leader })
	})
	t.Logf("%d leaders have left region %s in %v, during %d publishes", len(all), left, time.Since(began).Round(time.Millisecond), sent)
	for i, r := range e.published() {
		if r.GetCode() != 0 || r.GetSeq() != uint64(i+1) {
			t.Fatalf("publish %d: %v", i, r)
		}
	}
	// If a leader is transferred to the region, it must leave again.
	await.Success(t, "transfer", func() error { // it fails if there is an election at the same time
		res, err := c.operator(c.leads(1)).TransferLeader(t.Context(), &rpc.TransferLeaderRequest{Shard: 1, Node: leader.cfg.Node})
		return cmp.Or(err, res.Err())
	})
	eventually(t, "the leader leaves the region again", func() bool { return c.leads(1) != leader })
}
