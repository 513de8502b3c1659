package core_test

import (
	"bytes"
	crand "crypto/rand"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// startRegions starts one node for each of regions, and waits until placements can be changed.
func startRegions(t testing.TB, regions ...string) *cluster {
	t.Helper()
	c := startCluster(t, 0)
	for _, region := range regions {
		c.addIn(region)
	}
	c.awaitLevel(rpc.Level)
	return c
}

// newest returns the state of control's leader, once it has all earlier changes.
func (c *cluster) newest() *rpc.ControlState {
	c.t.Helper()
	var state *rpc.ControlState
	c.leads(shards.ControlID).ViewControl(func(s *rpc.ControlState) { state = s })
	return state
}

// must fails the test if an operator's change was not made.
func (c *cluster) must(res *rpc.ControlResult, err error) {
	c.t.Helper()
	if err != nil || res.GetCode() != 0 {
		c.t.Fatalf("%v, %v", res, err)
	}
}

func (c *cluster) asOperator() rpc.OperatorClient { return c.operator(c.leads(shards.ControlID)) }

// place adds or changes a placement. With patterns, it adds the policies that choose it, before the others.
func (c *cluster) place(change *rpc.ChangePlacement, patterns ...string) {
	c.t.Helper()
	change.Create = true
	send := func(op rpc.OperatorClient) (*rpc.ControlResult, error) {
		return op.SetPlacement(c.t.Context(), change)
	}
	c.change("set the placement", send, func(*rpc.ControlState) bool { return false }) // it sets values, so it can be repeated

	if len(patterns) == 0 {
		return
	}
	table := c.newest().GetPolicies()
	var policies []*rpc.Policy
	for _, pattern := range patterns {
		policies = append(policies, &rpc.Policy{Pattern: pattern, Placement: change.GetName()})
	}
	c.replacePolicies(table.GetVersion(), append(policies, table.GetPolicies()...)...)
}

func (c *cluster) split(shard uint32) {
	c.t.Helper()
	splitBefore := rpc.NewestReshard(c.newest())
	isNewSplit := func(split *rpc.Cut) bool { return split.GetId() > splitBefore && split.GetFrom() == shard }

	send := func(op rpc.OperatorClient) (*rpc.ControlResult, error) {
		return op.RequestSplit(c.t.Context(), &rpc.SplitShard{Shard: shard})
	}
	c.change("request the split", send, func(state *rpc.ControlState) bool {
		return slices.Contains(state.GetLayout().GetSplits(), shard) || slices.ContainsFunc(state.GetRoutes().GetCuts(), isNewSplit)
	})
}

// steps returns what remains to be done for all placements.
func steps(state *rpc.ControlState) (all []string) {
	for _, p := range state.GetPlacements() {
		all = append(all, rpc.Work(state, p.GetName()).GetSteps()...)
	}
	return all
}

// settle waits until all placements are as they were set, and all running nodes know it.
func (c *cluster) settle() (state *rpc.ControlState) {
	c.t.Helper()
	await.Success(c.t, "the placements settle", func() error {
		state = c.newest()
		behind := slices.ContainsFunc(c.nodes, func(n *node) bool {
			if n.Core == nil || shards.NodeOf(state, n.Node()) == nil {
				return false
			}
			own, _ := n.State()
			return own.GetVersion() < state.GetVersion()
		})
		if left := steps(state); len(left) > 0 || behind {
			return fmt.Errorf("steps left: %q; a node has an older state: %t", left, behind)
		}
		return nil
	})
	return state
}

// say publishes texts through a node, and waits until they are acknowledged. No split may be under way.
func (c *cluster) say(n *node, room string, texts ...string) (results []*rpc.Result) {
	c.t.Helper()
	state, _ := n.State()
	shard, _ := rpc.ShardOf(state, room)
	e := c.attach(n, rand.Uint64()|1, shard)
	defer func() { _ = e.stream.CloseSend() }()
	for _, text := range texts {
		e.publish(room, "ann", text, text)
	}
	results = e.published()
	for _, r := range results {
		if r.GetCode() != 0 {
			c.t.Fatalf("publish to %s: %v", room, r)
		}
	}
	return results
}

// holders returns the running nodes that have a replica of a shard.
func (c *cluster) holders(shard uint32) (ids []string) {
	for _, n := range c.nodes {
		if n.Core != nil && n.Shard(shard) != nil {
			ids = append(ids, n.Node())
		}
	}
	return ids
}

func TestReplicasMoveToTheNodesOfTheirPlacement(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu", "eu", "eu")
	room := roomOf(t, c.newest(), 1, "lobby")
	first := c.say(c.nodes[0], room, "one")[0]
	c.place(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Survive: new(rpc.SurviveZone)})
	for range 3 {
		c.addIn("eu")
	}
	state := c.settle()
	eventually(t, "the new nodes have their share", func() bool {
		state = c.settle()
		return len(c.holders(1)) == 3 && len(slices.Compact(slices.Sorted(slices.Values(append(c.holders(1), c.holders(2)...))))) == 6
	})
	for _, shard := range []uint32{1, 2} {
		if got, want := c.holders(shard), rpc.ReplicasOf(state, shard).GetVoters(); !slices.Equal(got, want) {
			t.Errorf("shard %d is on %v, want %v", shard, got, want)
		}
		group := c.leads(shard).Shard(shard).Status()
		mustEqual(t, fmt.Sprint("voters of shard ", shard), len(group.GetVoters()), 3)
		mustEqual(t, fmt.Sprint("learners of shard ", shard), len(group.GetNonvoters()), 0)
	}

	// All nodes again: those that had deleted a replica get it back.
	c.place(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Voters: new(uint32(0))})
	c.settle()
	c.restart(c.nodes...)
	if len(c.holders(1)) != 6 || len(c.holders(2)) != 6 {
		t.Errorf("the shards are on %v and %v", c.holders(1), c.holders(2))
	}
	for i, n := range c.nodes {
		if r := c.say(n, room, fmt.Sprint("from ", i))[0]; r.GetEpoch() != first.GetEpoch() || r.GetSeq() != uint64(i+2) {
			t.Errorf("a publish through %s: %v", n.Node(), r)
		}
	}
}

// A new leader of control begins with a check of each Raft group. That must not take the place of the steps that remain.
func TestNewLeaderOfControlFinishesADeletion(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu", "eu", "eu", "jp")
	c.place(&rpc.ChangePlacement{Name: "tokyo", Voters: new(uint32(0)), Regions: &rpc.RegionList{Names: []string{"eu", "jp"}}}, "jp-*")
	shard, _ := rpc.ShardOf(c.settle(), "jp-a")

	absent := c.nodes[2]
	absentID := absent.Node()
	absent.kill(t)
	c.place(inJapan(0))
	await.Success(t, "only the stopped node has yet to delete its replica", func() error {
		state := c.newest()
		replicas := rpc.ReplicasOf(state, shard)
		if !replicas.GetSettled() || !slices.Equal(replicas.GetDeleting(), []string{absentID}) {
			return fmt.Errorf("replicas: %v; progress: %v", replicas, state.GetLayout().GetProgress())
		}
		return nil
	})

	c.restart(c.nodes[0], c.nodes[1], c.nodes[3])
	c.start(absent)
	c.ready(absent)

	if deleting := rpc.ReplicasOf(c.settle(), shard).GetDeleting(); len(deleting) > 0 {
		t.Errorf("%v have not deleted shard %d, want none", deleting, shard)
	}
}

func inJapan(voters uint32) *rpc.ChangePlacement {
	return &rpc.ChangePlacement{Name: "tokyo", Home: new("jp"), Survive: new(rpc.SurviveZone), Regions: &rpc.RegionList{Names: []string{"jp"}}, Voters: &voters}
}

// hasText returns the files of a node that contain a text.
func hasText(t *testing.T, n *node, text string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(n.cfg.Data, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			if b, _ := os.ReadFile(path); bytes.Contains(b, []byte(text)) { // the store may have removed it meanwhile
				files = append(files, path)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// The leader of control is killed while the rooms are on their way.
func TestConfinedRoomsLeaveNothingInOtherRegions(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu", "us", "jp", "jp", "jp")
	// Random, so that no compression finds a shorter way to write it.
	marked, kept := crand.Text(), crand.Text()
	rooms := []string{roomOf(t, c.newest(), 1, "jp-a"), roomOf(t, c.newest(), 2, "jp-b"), "mod:jp-a"}
	var before []*rpc.Result
	for _, room := range rooms {
		before = append(before, c.say(c.nodes[0], room, marked)...)
	}
	c.say(c.nodes[0], "lobby", kept)
	eventually(t, "the text is on a disk in eu", func() bool { return len(hasText(t, c.nodes[0], marked)) > 0 })

	c.place(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Voters: new(uint32(3))})
	c.place(inJapan(3), "jp-*")
	eventually(t, "a split is planned", func() bool { return c.newest().GetLayout().GetLastCut() > 0 })
	c.restart(c.leads(shards.ControlID))
	state := c.settle()
	if rpc.FindPlacement(state, "tokyo").GetConfinedMs() == 0 {
		t.Error("the placement is not said to be confined")
	}
	for _, n := range c.nodes[:2] {
		if files := hasText(t, n, marked); len(files) > 0 || len(hasText(t, n, kept)) == 0 {
			t.Errorf("%s has the confined text in %v, and the other one in %v", n.Node(), files, hasText(t, n, kept))
		}
	}
	for i, room := range rooms {
		again := c.say(c.nodes[i], room, marked, "next")
		mustEqual(t, room+": the retry is a duplicate", again[0].GetDuplicate(), true)
		mustEqual(t, room+": seq of the next message", again[1].GetSeq(), 2)
		mustEqual(t, room+": epoch", again[1].GetEpoch(), before[i].GetEpoch())
	}

	tokyo := rpc.FindPlacement(state, "tokyo").GetShards()[0]
	eventually(t, "a node without the shard transfers its leadership", func() bool {
		res, err := c.operator(c.nodes[0]).TransferLeader(t.Context(), &rpc.TransferLeaderRequest{Shard: tokyo})
		return err == nil && res.GetCode() == 0
	})

	// Three of the five nodes are in jp. The cluster can still be changed without them.
	for _, n := range c.nodes[2:] {
		n.kill(t)
	}
	c.must(c.asOperator().SetRegion(t.Context(), &rpc.PutRegion{Region: &rpc.Region{Name: "jp", State: "lost"}}))
	c.say(c.nodes[0], "lobby", "still here")
}

func TestChangesWaitOrAreRefusedWithTheirReason(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu", "eu", "eu", "eu")
	op := c.operator(c.nodes[0])
	refused := func(why string) func(*rpc.ControlResult, error) {
		return func(res *rpc.ControlResult, err error) {
			t.Helper()
			if err != nil || res.GetCode() == 0 || !strings.Contains(res.GetMessage(), why) {
				t.Errorf("got %v, %v; want a refusal with %q", res, err, why)
			}
		}
	}
	waits := func(why string) {
		t.Helper()
		eventually(t, "a step says: "+why, func() bool { return strings.Contains(strings.Join(steps(c.newest()), "\n"), why) })
	}
	refused("it can use 4 in eu")(op.SetPlacement(t.Context(), &rpc.ChangePlacement{Name: "far", Create: true}))
	refused("needs 5 core nodes")(op.SetPlacement(t.Context(), &rpc.ChangePlacement{Name: "big", Create: true, Survive: new(rpc.SurviveZone), Voters: new(uint32(5))}))
	if state := c.newest(); state.GetLayout() != nil {
		t.Errorf("refused changes have left %v", state.GetLayout())
	}

	var rooms []string
	for i := range 6 {
		rooms = append(rooms, roomOf(t, c.newest(), 1, fmt.Sprint("room", i, "-")))
		c.say(c.nodes[0], rooms[i], "one")
	}
	c.nodes[3].kill(t)
	c.split(1)
	waits("splitting shard 1: n4 does not answer")
	refused("already being split")(op.RequestSplit(t.Context(), &rpc.SplitShard{Shard: 1}))
	c.must(op.SetLayoutPaused(t.Context(), &rpc.PauseLayout{Paused: true}))
	waits("paused")
	eventually(t, "the split is cancelled", func() bool { return c.newest().GetLayout().GetPlanned() == nil })
	c.say(c.nodes[1], rooms[0], "one")
	c.must(op.SetLayoutPaused(t.Context(), &rpc.PauseLayout{}))
	waits("n4 does not answer")
	c.must(op.DropNode(t.Context(), &rpc.RemoveNode{Id: "n4"}))
	if all := rpc.RoomShards(c.settle()); len(all) != 3 {
		t.Errorf("the shards are %v", all)
	}
	for _, room := range rooms {
		if r := c.say(c.nodes[2], room, "two")[0]; r.GetSeq() != 2 {
			t.Errorf("%s goes on with %v", room, r)
		}
	}
}
