package core_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func (c *cluster) putPolicies(accept bool, policies ...*rpc.Policy) *rpc.ControlResult {
	c.t.Helper()
	version := c.newest().GetPolicies().GetVersion()
	send := func() (*rpc.ControlResult, error) {
		return c.asOperator().SetPolicies(c.t.Context(), &rpc.PutPolicies{Expect: version, Policies: policies, AcceptLoss: accept})
	}
	return c.tryChange("set the policies", send, func(state *rpc.ControlState) bool { return state.GetPolicies().GetVersion() > version })
}

func wantRejection(t *testing.T, res *rpc.ControlResult, reasons ...string) {
	t.Helper()
	for _, reason := range reasons {
		if res.GetCode() == 0 || !strings.Contains(res.GetMessage(), reason) {
			t.Fatalf("got %v, want a rejection with %q", res, reason)
		}
	}
}

func TestPolicyTypoNeedsConfirmationAtLevel3(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 0)
	c.understands = 3
	n := c.add()
	c.awaitLevel(3)
	rest := &rpc.Policy{Pattern: "*", Keep: rpc.KeepRetention, RetainMessages: 1}
	c.must(c.putPolicies(false, &rpc.Policy{Pattern: "room*", Keep: rpc.KeepForever}, rest), nil)
	rooms := c.fillShard(1)
	c.say(n, rooms[3], "two", "three")
	c.split(1)
	c.settle()
	typo := &rpc.Policy{Pattern: "romo*", Keep: rpc.KeepForever}
	wantRejection(t, c.putPolicies(false, typo, rest), "12 rooms ("+rooms[3]+" loses 2", "--accept-loss")
	c.shows(n, rooms[3], "ann hello", "ann two", "ann three")
	c.must(c.putPolicies(true, typo, rest), nil)
	op := c.operator(n)
	eventually(t, "two messages are deleted", func() bool {
		room, _ := op.ShowRoom(t.Context(), &rpc.HeadRequest{Room: rooms[3]})
		return room.GetFirst() == 3
	})

	res, _ := c.asOperator().SetPlacement(t.Context(), &rpc.ChangePlacement{Name: rpc.DefaultPlacement, Rooms: &rpc.PatternList{}})
	wantRejection(t, res, "level 4")
}

func TestPolicyChangeWhileAShardIsDown(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu", "eu", "eu", "jp")
	all := &rpc.Policy{Pattern: "*", RetainMessages: 5000}
	c.must(c.putPolicies(false, all), nil)
	c.place(&rpc.ChangePlacement{
		Name: "tokyo", Survive: new(rpc.SurviveZone), Voters: new(uint32(0)),
		Regions: &rpc.RegionList{Names: []string{"jp"}}, Rooms: &rpc.PatternList{Patterns: []string{"jp-*"}},
	})
	c.settle()
	c.say(c.nodes[3], "jp-1", "hello")
	wantRejection(t, c.putPolicies(false, &rpc.Policy{Pattern: "jp-*"}, all), "1 room (jp-1)")

	c.nodes[3].kill(t)
	wantRejection(t, c.putPolicies(false, &rpc.Policy{Pattern: "jp-*"}, all), "could not be counted", "--accept-loss")
	c.must(c.putPolicies(false, &rpc.Policy{Pattern: "unused-*"}, all), nil)
	res := c.putPolicies(false, &rpc.Policy{Pattern: "unused-*"}, &rpc.Policy{Pattern: "*", RetainMessages: 5})
	if res.GetCode() != 0 || len(res.GetPlan().GetImpact().GetUncountedShards()) == 0 {
		t.Errorf("lowering the retention: %v", res)
	}
}

func TestRestoreKeepsPolicyVersionsAndPatterns(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, dir := startRegions(t, "r1"), t.TempDir() // the region of a restored node
	before, after, settings := filepath.Join(dir, "before"), filepath.Join(dir, "after"), filepath.Join(dir, "settings")
	c.say(c.nodes[0], "jp-1", "hello")
	c.command(c.nodes[0], "backup", "--out", before)
	c.must(c.putPolicies(false, &rpc.Policy{Pattern: "first"}), nil)
	c.must(c.putPolicies(false, &rpc.Policy{Pattern: "second"}), nil)
	patterns := []string{"jp-*"}
	c.place(&rpc.ChangePlacement{Name: "tokyo", Voters: new(uint32(0)), Regions: &rpc.RegionList{Names: []string{"r1"}}, Rooms: &rpc.PatternList{Patterns: patterns}})
	confined := rpc.FindPlacement(c.settle(), "tokyo").GetConfinedMs()
	c.command(c.nodes[0], "backup", "--out", after)
	c.command(c.nodes[0], "backup", "--out", settings, "--only", "settings")
	c.place(&rpc.ChangePlacement{Name: "tokyo", Rooms: &rpc.PatternList{Patterns: []string{"jp-*", "kr-*"}}})
	if rpc.FindPlacement(c.newest(), "tokyo").GetConfinedMs() == confined {
		t.Error("the rooms of a new pattern count as confined at once")
	}
	for _, sources := range []string{after, before + "," + settings} {
		c, n, _ := restoreFrom(t, sources)
		state := c.settle()
		shard, _ := rpc.ShardOf(state, "jp-1")
		if p := rpc.PlacementOf(state, shard); !slices.Equal(p.GetRooms(), patterns) {
			t.Errorf("jp-1 is in %v", p)
		}
		c.shows(n, "jp-1", "ann hello")
		res, err := c.operator(n).GetPolicyVersions(t.Context(), &rpc.PolicyVersionsRequest{Version: new(uint64(1))})
		if err != nil || len(res.GetVersions()) != 1 || res.Versions[0].Policies[0].Pattern != "first" {
			t.Errorf("version 1: %v, %v", res, err)
		}
	}
}
