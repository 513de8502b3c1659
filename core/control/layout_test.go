package control_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// placed returns a cluster at the newest level with the nodes a and b in eu, and c in jp.
func placed(t *testing.T) *replica {
	t.Helper()
	r := newReplica()
	r.must(t, 1, &rpc.ControlCommand{Op: &rpc.ControlCommand_Init{Init: &rpc.Init{
		Cluster: "c1", Placements: []*rpc.Placement{{Name: "default", Shards: []uint32{1, 2}, Survive: "region"}},
	}}})
	for id, region := range map[string]string{"a": "eu", "b": "eu", "c": "jp"} {
		r.must(t, 1, putNode(&rpc.Node{Id: id, Address: id + ":1", Region: region, Voter: true, Level: rpc.Level}))
	}
	r.must(t, 1, &rpc.ControlCommand{Op: &rpc.ControlCommand_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: rpc.Level}}})
	return r
}

func changePlacement(in *rpc.ChangePlacement) *rpc.ControlCommand {
	return &rpc.ControlCommand{Op: &rpc.ControlCommand_ChangePlacement{ChangePlacement: in}}
}

// responses applies a command whose result must contain a text, and checks that a restart finds the same state.
func (r *replica) responses(t *testing.T, want string, cmd *rpc.ControlCommand) {
	t.Helper()
	e := r.must(t, 2, cmd)
	if got := codes(e) + ": " + e.Results[0].Message; !strings.Contains(got, want) {
		t.Errorf("%v: %s; want %s", cmd, got, want)
	}
	before := r.State()
	r.reload(t)
	if !proto.Equal(before, r.State()) {
		t.Errorf("after %v the state was %v, but %v is stored", cmd, before, r.State())
	}
}

func (r *replica) step(t *testing.T, want string, step *rpc.LayoutStep) {
	t.Helper()
	step.Revision = r.State().GetLayout().GetRevision()
	r.responses(t, want, &rpc.ControlCommand{Op: &rpc.ControlCommand_LayoutStep{LayoutStep: step}})
}

func TestChangesOfPlacements(t *testing.T) {
	r := placed(t)
	r.responses(t, "ok", changePlacement(&rpc.ChangePlacement{Name: "default", Home: new("jp")}))
	if state := r.State(); state.GetLayout() != nil || state.GetRoutes() != nil {
		t.Errorf("a new home has given the cluster a layout: %v", state)
	}
	jp := &rpc.RegionList{Names: []string{"jp"}}
	for want, change := range map[string]*rpc.ChangePlacement{
		"unknown placement":         {Name: "tokyo"},
		"a name has":                {Name: "to kyo", Create: true},
		"use region or zone":        {Name: "tokyo", Create: true, Survive: new("moon")},
		"use 3, 5 or 7":             {Name: "tokyo", Create: true, Voters: new(uint32(4))},
		"choose from eu, jp":        {Name: "tokyo", Create: true, Regions: &rpc.RegionList{Names: []string{"jq"}}},
		"not one of the regions":    {Name: "tokyo", Create: true, Regions: jp, Home: new("eu")},
		"each node has its own":     {Name: "default", Voters: new(uint32(0)), Learners: new(uint32(1))},
		"default cannot be removed": {Name: "default", Remove: true},
	} {
		r.responses(t, want, changePlacement(change))
	}
	r.responses(t, "ok", changePlacement(&rpc.ChangePlacement{Name: "tokyo", Create: true, Regions: jp}))
	r.responses(t, "stored where its room is", putPolicies(0, &rpc.Policy{Pattern: "mod:jp-*", Placement: "tokyo"}))
	r.responses(t, "ok", putPolicies(0, &rpc.Policy{Pattern: "jp-*", Placement: "tokyo"}))
	r.responses(t, "change the policy first", changePlacement(&rpc.ChangePlacement{Name: "tokyo", Remove: true}))

	confined := func() bool { return rpc.FindPlacement(r.State(), "tokyo").GetConfinedMs() != 0 }
	r.step(t, "ok", &rpc.LayoutStep{Step: &rpc.LayoutStep_Confined{Confined: "tokyo"}})
	r.responses(t, "ok", putPolicies(1, &rpc.Policy{Pattern: "jp-*", Placement: "tokyo", UserRate: 5}, &rpc.Policy{Pattern: "live-*"}))
	if !confined() {
		t.Error("a policy that gives the placement no other rooms has ended its confinement")
	}
	r.responses(t, "ok", putNode(&rpc.Node{Id: "c", Address: "c:1", Region: "eu", Voter: true, Level: rpc.Level}))
	if confined() {
		t.Error("the placement counts as confined, although its node is now in another region")
	}
	r.step(t, "ok", &rpc.LayoutStep{Step: &rpc.LayoutStep_Confined{Confined: "tokyo"}})
	r.responses(t, "ok", putPolicies(2, &rpc.Policy{Pattern: "j*", Placement: "tokyo"}))
	if confined() || rpc.Work(r.State(), "tokyo") == nil {
		t.Error("the placement counts as confined, or as done, although it gets more rooms")
	}
}

func TestShardsDecisionOfSplitCounts(t *testing.T) {
	r := placed(t)
	split := &rpc.ControlCommand{Op: &rpc.ControlCommand_SplitShard{SplitShard: &rpc.SplitShard{Shard: 2}}}
	r.responses(t, "ok", split)
	r.responses(t, "already being split", split)
	plan := func() *rpc.Cut {
		r.step(t, "ok", &rpc.LayoutStep{Step: &rpc.LayoutStep_Plan{Plan: &rpc.PlannedCut{Cut: &rpc.Cut{From: 2, Split: true, Share: 1 << 31}, Placement: "default"}}})
		return r.State().GetLayout().GetPlanned().GetCut()
	}
	first := plan()
	r.responses(t, "epoch_changed", &rpc.ControlCommand{Op: &rpc.ControlCommand_LayoutStep{LayoutStep: &rpc.LayoutStep{Revision: 1}}})
	r.step(t, "ok", &rpc.LayoutStep{Step: &rpc.LayoutStep_Decided{Decided: &rpc.CutShard{Cut: first, Cancel: true}}})

	// The pause comes too late, and a member is removed in between.
	second := plan()
	r.responses(t, "ok", &rpc.ControlCommand{Op: &rpc.ControlCommand_PauseLayout{PauseLayout: &rpc.PauseLayout{Paused: true}}})
	r.responses(t, "ok", removeNode("b"))
	r.step(t, "bad_command", &rpc.LayoutStep{Step: &rpc.LayoutStep_Decided{Decided: &rpc.CutShard{Cut: first}}})
	r.step(t, "ok", &rpc.LayoutStep{Step: &rpc.LayoutStep_Decided{Decided: &rpc.CutShard{
		Cut: second, Members: []*rpc.ShardMember{{Id: "c", Voter: true}, {Id: "b", Voter: true}, {Id: "a"}},
	}}})
	state := r.State()
	child := rpc.ReplicasOf(state, 4)
	if got := fmt.Sprint(rpc.RoomShards(state), rpc.NewestReshard(state), state.GetLayout().GetSplits(), child.GetVoters(), child.GetLearners()); got != "[1 2 4] 2 [] [c] [a]" {
		t.Errorf("shards, newest split, waiting splits, and the new shard's voters and learners: %s", got)
	}
}

func TestNodeIsNotWantedWhileItDeletesItsReplica(t *testing.T) {
	r := placed(t)
	r.responses(t, "ok", changePlacement(&rpc.ChangePlacement{Name: "default", Survive: new("zone")}))
	want := func(voters ...string) *rpc.LayoutStep {
		return &rpc.LayoutStep{Step: &rpc.LayoutStep_Want{Want: &rpc.Replicas{Shard: 1, Voters: voters}}}
	}
	r.step(t, "ok", want("a"))
	r.step(t, "ok", want("a", "b"))
	if replicas := rpc.ReplicasOf(r.State(), 1); !replicas.Holds("c") || replicas.Wants("c") {
		t.Errorf("c must keep its replica until it has left the group: %v", replicas)
	}
	r.step(t, "ok", &rpc.LayoutStep{Step: &rpc.LayoutStep_Settled{Settled: 1}})
	r.step(t, "bad_command", want("a", "c"))
	r.step(t, "ok", &rpc.LayoutStep{Step: &rpc.LayoutStep_Deleted{Deleted: &rpc.Deleted{Shard: 1, Node: "c"}}})
	r.step(t, "ok", want("a", "c"))
}

func TestRegionShardSkipsPlacementsWithoutShards(t *testing.T) {
	r := placed(t)
	r.must(t, 1, changePlacement(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Survive: new(rpc.SurviveZone), Home: new("eu")}))
	r.must(t, 1, changePlacement(&rpc.ChangePlacement{Name: "unused", Create: true}))
	hook := &rpc.Webhook{Name: "w", Url: "https://example.com/", Events: []string{rpc.EventRegionChanged}}
	r.must(t, 1, &rpc.ControlCommand{Op: &rpc.ControlCommand_PutWebhook{PutWebhook: &rpc.PutWebhook{Webhook: hook}}})
	r.must(t, 1, &rpc.ControlCommand{Op: &rpc.ControlCommand_PutRegion{PutRegion: &rpc.PutRegion{Region: &rpc.Region{Name: "jp", State: "lost"}}}})
	if got := r.State().GetWebhooks().GetRegionShard(); got != 1 {
		t.Errorf("the events of regions are in shard %d, want 1", got)
	}
}
