package plan_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func cluster(first []uint32, placements ...string) *rpc.ControlState {
	state := &rpc.ControlState{
		Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: slices.Clone(first)}},
		Routes:     &rpc.Routes{First: first}, Layout: &rpc.Layout{}, Policies: &rpc.Policies{},
	}
	for _, name := range placements {
		state.Placements = append(state.Placements, &rpc.Placement{Name: name})
	}
	return state
}

// carryOut makes all changes, as control would. mustSplit says whether a reassignment fails.
func carryOut(t *testing.T, state *rpc.ControlState, mustSplit func() bool) (made int) {
	t.Helper()
	for ; made < 1000; made++ {
		changes, err := plan.Changes(state)
		if err != nil {
			t.Fatal(err)
		}
		if len(changes) == 0 {
			return made
		}
		ch, to := changes[0], rpc.FindPlacement(state, changes[0].Placement)
		if ch.Split == nil {
			from := rpc.PlacementOf(state, ch.Shard)
			from.Shards, to.Shards = slices.DeleteFunc(from.Shards, func(s uint32) bool { return s == ch.Shard }), append(to.Shards, ch.Shard)
			continue
		}
		ch.Split.Id = rpc.NewestReshard(state) + 1
		if ch.Split.Split || mustSplit() {
			ch.Split.Split, ch.Split.To = true, slices.Max(rpc.RoomShards(state))+1
			to.Shards = append(to.Shards, ch.Split.To)
		}
		state.Routes.Cuts = append(state.Routes.Cuts, ch.Split)
	}
	t.Fatal("the changes do not end")
	return made
}

func always() bool { return true }

func TestRoomsEndInPlacementOfTheirPolicy(t *testing.T) {
	need.Tier(t, need.Slow)
	for seed := range uint64(150) {
		r := rand.New(rand.NewPCG(seed, 0))
		word := func(letters string, limit int) string {
			b := make([]byte, 1+r.IntN(limit))
			for i := range b {
				b[i] = letters[r.IntN(len(letters))]
			}
			return string(b)
		}
		state := cluster([]uint32{1, 2, 3}[:1+r.IntN(3)], "eu", "jp")
		for range 3 {
			state.Policies.Policies = nil
			for range r.IntN(4) {
				state.Policies.Policies = append(state.Policies.Policies, &rpc.Policy{Pattern: word("ab**", 3), Placement: []string{"", "eu", "jp"}[r.IntN(3)]})
			}
			state.Policies.Policies = slices.Insert(state.Policies.Policies, 0, &rpc.Policy{Pattern: "mod:*"})
			state.Placements[r.IntN(3)].MinShards = uint32(r.IntN(4))
			preview, err := plan.Preview(state)
			before := len(rpc.RoomShards(state))
			made := carryOut(t, state, func() bool { return r.IntN(2) == 0 })
			if added := len(rpc.RoomShards(state)) - before; err != nil || added > int(preview.GetNewShards()) || made == 0 && preview.String() != "" {
				t.Fatalf("seed %d: %d changes have added %d shards, but the plan was %v, %v", seed, made, added, preview, err)
			}
			for range 100 {
				room := word("abc", 5)
				want := rpc.EffectivePolicy(rpc.MatchPolicy(state.Policies.Policies, room)).GetPlacement()
				for _, name := range []string{room, protocol.FeedRoom(room)} {
					if shard, _ := rpc.ShardOf(state, name); rpc.PlacementOf(state, shard).GetName() != want {
						t.Fatalf("seed %d: %s is in shard %d, not in %s: %v", seed, name, shard, want, state)
					}
					from := r.IntN(len(name) + 1)
					pattern := name[:from] + strings.Repeat("*", r.IntN(3)) + name[min(from+r.IntN(3), len(name)):]
					if shard, _ := rpc.ShardOf(state, name); protocol.MatchPattern(pattern, name) && !slices.Contains(plan.ShardsFor(state, pattern), shard) {
						t.Fatalf("seed %d: the shards for %s lack %d, which has %s: %v", seed, pattern, shard, name, state)
					}
				}
			}
		}
	}
}

func TestShardsForAPattern(t *testing.T) {
	state := cluster([]uint32{1, 2}, "jp")
	state.Policies.Policies = []*rpc.Policy{{Pattern: "jp-*", Placement: "jp"}}
	carryOut(t, state, always)
	for pattern, want := range map[string]string{
		"*": "[1 2 3 4]", "j*": "[1 2 3 4]", "*-1": "[1 2 3 4]", "m*": "[1 2 3 4]", "mod*:*": "[1 2 3 4]", "m*:j*": "[1 2 3 4]",
		"jp-*": "[3 4]", "jp-a*b": "[3 4]", "mod:jp-*": "[3 4]", "live*": "[1 2]", "mod:~*": "[1 2]",
	} {
		if got := fmt.Sprint(plan.ShardsFor(state, pattern)); got != want {
			t.Errorf("%s can be in the shards %s, want %s", pattern, got, want)
		}
	}
}

func TestPolicyThatIsTakenBackAndSetAgainAddsNoShard(t *testing.T) {
	state := cluster([]uint32{1, 2}, "jp")
	policies := []*rpc.Policy{{Pattern: "vip-*"}, {Pattern: "jp-test-*"}, {Pattern: "jp-*", Placement: "jp"}, {Pattern: "live-*"}}
	for range 3 {
		state.Policies.Policies = policies
		carryOut(t, state, always)
		state.Policies.Policies = nil
		carryOut(t, state, always)
	}
	if splits := state.Routes.Cuts; len(splits) != 2 || len(splits[0].Rules) != 2 {
		t.Errorf("want one split for each first shard, with the two rules for jp-: %v", splits)
	}
}

func TestAddedShardsGetEqualShares(t *testing.T) {
	for _, c := range []struct{ first, want int }{{1, 3}, {1, 7}, {2, 6}, {8, 16}} {
		state := cluster([]uint32{1, 2, 3, 4, 5, 6, 7, 8}[:c.first])
		state.Placements[0].MinShards = uint32(c.want)
		carryOut(t, state, always)
		rooms := map[uint32]int{}
		for i := range 2000 * c.want {
			shard, _ := rpc.ShardOf(state, fmt.Sprint("room-", i))
			rooms[shard]++
		}
		for _, n := range rooms {
			if len(rooms) != c.want || n < 1850 || n > 2150 {
				t.Fatalf("from %d shards to %d: rooms by shard: %v", c.first, c.want, rooms)
			}
		}
	}
}

func TestManyPatterns(t *testing.T) {
	need.Tier(t, need.Slow)
	state := cluster([]uint32{1}, "jp")
	for i := range rpc.MaxPolicies {
		state.Policies.Policies = append(state.Policies.Policies, &rpc.Policy{Pattern: fmt.Sprintf("customer-%d-*", i), Placement: []string{"", "jp"}[i%2]})
	}
	if made := carryOut(t, state, always); made != 1 {
		t.Errorf("%d changes", made)
	}
	for i, p := range state.Policies.Policies[:26] {
		p.Pattern = fmt.Sprintf("*%c*", 'a'+i)
	}
	state.Policies.Policies = state.Policies.Policies[:26]
	state.Routes.Cuts = nil
	if _, err := plan.Changes(state); !errors.Is(err, plan.ErrTooComplex) {
		t.Errorf("2^26 combinations: %v", err)
	}
}

// nodes returns a cluster with one shard on all nodes. A node's name begins with its region; one that ends in l is a learner.
func nodes(p *rpc.Placement, ids string) *rpc.ControlState {
	p.Name, p.Shards = "p", []uint32{1}
	r := &rpc.Replicas{Shard: 1}
	state := &rpc.ControlState{Placements: []*rpc.Placement{p}, Layout: &rpc.Layout{Replicas: []*rpc.Replicas{r}}}
	for id := range strings.FieldsSeq(ids) {
		state.Nodes = append(state.Nodes, &rpc.Node{Id: id, Region: id[:2], Voter: !strings.HasSuffix(id, "l")})
		r.Voters = append(r.Voters, id)
	}
	return state
}

func TestChoiceOfNodes(t *testing.T) {
	const all = "eu1 eu2 eu3 jp1 jp2 jp3 jp4l us1"
	for _, c := range []struct {
		placement     *rpc.Placement
		down          []string
		want, refusal string
	}{
		{placement: &rpc.Placement{Survive: "zone", Home: "jp", Voters: 3}, want: "[jp1 jp2 jp3] []"},
		{placement: &rpc.Placement{Survive: "zone", Home: "jp", Voters: 3, Learners: 1}, want: "[jp1 jp2 jp3] [eu1]"},
		{placement: &rpc.Placement{Survive: "region", Home: "us", Voters: 3}, down: []string{"eu1"}, want: "[eu2 jp1 us1] []"},
		{placement: &rpc.Placement{Survive: "region", Voters: 5}, want: "[eu1 eu2 jp1 jp2 us1] []"},
		{placement: &rpc.Placement{Survive: "zone", Regions: []string{"jp"}}, want: "[jp1 jp2 jp3] [jp4l]"},
		{placement: &rpc.Placement{Survive: "zone", Home: "us", Voters: 3}, want: "[eu1 eu2 us1] []", refusal: "its home us has 1"},
		{placement: &rpc.Placement{Survive: "region", Regions: []string{"eu", "jp"}, Voters: 3}, want: "[eu1 eu2 jp1] []", refusal: "3 in eu, 3 in jp"},
		{placement: &rpc.Placement{Survive: "zone", Home: "jp", Regions: []string{"jp", "us"}, Voters: 3, Learners: 2}, want: "[jp1 jp2 jp3] [us1]", refusal: "fewer learners"},
	} {
		state := nodes(c.placement, all)
		r := plan.NewChooser(state, c.down).Needed(state.Layout.Replicas[0])
		err := plan.Check(state, c.placement)
		if got := fmt.Sprint(r.GetVoters(), r.GetLearners()); got != c.want || (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%v: %s, %v; want %s, %q", c.placement, got, err, c.want, c.refusal)
		}
	}
}

func TestNewNodesTakeOverTheirShare(t *testing.T) {
	p := &rpc.Placement{Survive: "region", Voters: 3}
	state := nodes(p, "eu1 eu2 eu3 jp1 jp2 jp3 us1 us2 us3")
	p.Shards, state.Layout.Replicas = nil, nil
	for shard := range uint32(6) {
		p.Shards = append(p.Shards, shard+1)
		state.Layout.Replicas = append(state.Layout.Replicas, &rpc.Replicas{Shard: shard + 1, Voters: []string{"eu1", "jp1", "us1"}})
	}
	moves, load := 0, map[string]int{}
	for moved := true; moved && moves < 100; {
		moved = false
		for i, r := range state.Layout.Replicas {
			if next := plan.NewChooser(state, nil).Balanced(r); next != nil {
				state.Layout.Replicas[i], moved = next, true
				moves++
			}
		}
	}
	for _, r := range state.Layout.Replicas {
		if next := plan.NewChooser(state, nil).Needed(r); next != nil {
			t.Errorf("%v should be %v", r, next)
		}
		for _, id := range r.Voters {
			load[id]++
		}
	}
	if moves != 12 || len(load) != 9 || slices.ContainsFunc(state.Nodes, func(n *rpc.Node) bool { return load[n.Id] != 2 }) {
		t.Errorf("after %d moves, the nodes have %v replicas; want 2 each after 12", moves, load)
	}
}

func TestAddedRegionGetsUnderHalfOfControlVotes(t *testing.T) {
	for ids, want := range map[string]string{
		"eu1 eu2 eu3 eu4 eu5l":        "[eu1 eu2 eu3 eu4] 1",
		"eu1 eu2 jp1 jp2 us1 us2":     "[eu1 eu2 jp1 jp2 us1 us2] 0",
		"eu1 jp1 jp2 jp3 us1":         "[eu1 jp1 us1] 2",
		"eu1 eu2 eu3 jp1 jp2 jp3 jp4": "[eu1 eu2 eu3] 4",
	} {
		state := nodes(&rpc.Placement{Home: "eu"}, ids)
		state.Placements[0].Name = rpc.DefaultPlacement
		if r := plan.Control(state, nil); fmt.Sprint(r.Voters, len(r.Learners)) != want {
			t.Errorf("%s: %v; want voters and learners %s", ids, r, want)
		}
	}
}

func TestPolicyNeverSilentlyMovesRoomsOutOfRegions(t *testing.T) {
	state := cluster([]uint32{1}, "jp")
	state.Placements[1].Regions = []string{"ap"}
	for before, refused := range map[*rpc.Policy]bool{
		{Pattern: "jp-1"}: true, {Pattern: "*-lobby"}: true, {Pattern: "live-*"}: false, {Pattern: "mod:*"}: false,
		{Pattern: "jp-1", Placement: "jp"}: false, {Pattern: "jp-1", Placement: rpc.DefaultPlacement}: false,
	} {
		state.Policies.Policies = []*rpc.Policy{before, {Pattern: "jp-*", Placement: "jp"}, {Pattern: "*"}}
		if err := plan.CheckPolicies(state); (err != nil) != refused {
			t.Errorf("%v before jp-*: %v", before, err)
		}
	}
}

func TestDrillIsEvaluatedByVotersOfEachShard(t *testing.T) {
	state := cluster([]uint32{1}, "tokyo")
	state.Placements[1].Shards = []uint32{2, 3}
	state.Edges = []*rpc.Edge{{Name: "edge", Region: "eu"}}
	eu, jp := []string{"eu1", "eu2", "eu3"}, []string{"jp1", "jp2", "jp3"}
	for _, id := range slices.Concat(eu, jp) {
		state.Nodes = append(state.Nodes, &rpc.Node{Id: id, Region: id[:2], Voter: true})
	}
	check := func(control []string, part, name, says string) {
		t.Helper()
		shards := []*rpc.ShardStatus{{Voters: control}, {Shard: 1, Voters: eu}, {Shard: 2, Voters: jp}, {Shard: 3, Voters: jp}}
		if err := plan.CheckDrill(state, shards, &rpc.Drill{Part: part, Name: name, Other: "eu"}); !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("%s %s with control on %v: %v, want %q", part, name, control, err, says)
		}
	}
	check(eu, "partition", "jp", "<nil>")
	check(eu, "core", "jp1", "<nil>")
	check(eu, "region", "jp", "without region jp, the rooms of placement tokyo would stop")
	check(eu, "region", "eu", ", control and the rooms of placement default would stop")
	check(slices.Concat(eu, jp), "slow", "jp", "between jp and eu, control would stop")
	check(jp, "partition", "jp", "would have no edge")
	state.Regions = []*rpc.Region{{Name: "jp", State: rpc.RegionLost}}
	check(eu, "core", "eu1", "<nil>")
	check([]string{"eu1", "eu2", "jp1"}, "core", "eu1", "control would stop")
}
