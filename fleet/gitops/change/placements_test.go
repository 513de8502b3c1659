package change

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const confined = "placements: [{name: eu, home: eu, survive: zone, regions: [eu]}]"

// withPlacements is healthy with a core that can change placements.
func withPlacements(c *Change, more ...*rpc.Placement) Live {
	l := healthy(c)
	l.Core.State.Level = rpc.LevelPlacements
	l.Core.State.Placements = append(more, &rpc.Placement{Name: rpc.DefaultPlacement, Shards: []uint32{1}, Survive: "region", Home: "eu"})
	for _, id := range rpc.RoomShards(l.Core.State) {
		l.Core.Nodes[0].Shards = append(l.Core.Nodes[0].Shards, &rpc.ShardStatus{Shard: id, State: "leader", Voters: l.Core.Nodes[0].Shards[0].Voters})
	}
	return l
}

func inEU() *rpc.Placement {
	return &rpc.Placement{Name: "eu", Home: "eu", Survive: "zone", Regions: []string{"eu"}, Voters: 3, Shards: []uint32{2}}
}

func TestRolloutAddsPlacementAndWaitsForIt(t *testing.T) {
	t.Parallel()
	c := must(New(input("#more", confined)))
	l := withPlacements(c)
	p := must(c.Plan(l))
	if len(p.Refused) > 0 {
		t.Errorf("got %v, want no refusal", p.Refused)
	}
	if p.Waves || !p.Reshapes {
		t.Errorf("got waves %t and reshapes %t, want only a reshaping", p.Waves, p.Reshapes)
	}
	contains(t, p.Steps, "add the placement eu: home eu, survive zone, regions eu, voters 3")
	contains(t, c.Next(l).Placement.GetRegions().GetNames(), "[eu]")
	contains(t, must(c.Plan(Live{NoCore: "no certificate"})).Refused, "--tls")
	l.Core.State.Level = 2
	contains(t, must(c.Plan(l)).Refused, "the cluster uses level 2")

	l = withPlacements(c, inEU())
	if c.Next(l).Kind != Done || must(c.Plan(l)).Reshapes {
		t.Errorf("it is there, but next is: %s", c.Next(l).Text)
	}
	l.Core.State.Layout = &rpc.Layout{Wish: 1}
	contains(t, c.Next(l).Text, "waiting: placement eu: planning")
}

func TestPlacementsNeedTheirNodes(t *testing.T) {
	t.Parallel()
	c := must(New(input("#more", "placements: [{name: wide}]")))
	contains(t, must(c.Plan(withPlacements(c))).Refused, "placement wide needs 3 core nodes")
	c = must(New(input("voters: 3", "voters: 1")))
	contains(t, must(c.Plan(withPlacements(c, inEU()))).Refused, "placement eu needs 3 core nodes")
	c = must(New(input("home: eu", "home: us")))
	contains(t, must(c.Plan(withPlacements(c))).Refused, "region us has no core node that votes")
}

func TestRolloutMovesHome(t *testing.T) {
	t.Parallel()
	c := must(New(input("home: eu", "")))
	l := withPlacements(c)
	p := must(c.Plan(l))
	if len(p.Refused) > 0 || p.Waves {
		t.Errorf("%+v", p)
	}
	contains(t, p.Steps, "change the placement default: home none")
	action := c.Next(l)
	if action.Kind != SetPlacement {
		t.Fatalf("got the action %q, want a change of a placement", action.Text)
	}
	if action.Placement.Home == nil || action.Placement.Voters != nil {
		t.Errorf("got the request %v, want one with a home and without voters", action.Placement)
	}
}

func TestNodesLeaveOneByOneWhenShardsHaveMoved(t *testing.T) {
	t.Parallel()
	c := must(New(input("voters: 3", "voters: 1")))
	l := withPlacements(c)
	l.Core.State.Layout = &rpc.Layout{Wish: 1, Replicas: []*rpc.Replicas{{Shard: 1, Voters: []string{"core-eu-1-1"}}}}
	l.Core.Nodes[1].Shards = append(l.Core.Nodes[1].Shards, &rpc.ShardStatus{Shard: 1, State: "leader", Voters: []string{"core-eu-1-1"}})
	contains(t, c.Next(l).Text, "waiting: placement default")
	l.Core.State.Layout.Wish = 0
	contains(t, c.Next(l).Text, "remove the member core-eu-1-1") // although core-eu-1-0 does not vote in shard 1
}

func TestMistakesInPlacements(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		"{name: a}, {name: a}":               "already a placement",
		"{name: default, home: eu}":          "core.home",
		"{name: a, home: mars}":              `no region "mars"`,
		"{name: a, regions: [mars]}":         `no region "mars"`,
		"{name: a, home: eu, regions: [us]}": "must be one of them",
		"{name: a, voters: 4}":               "use 3, 5 or 7",
		"{name: a, shards: 300}":             "use 0 to 256",
	} {
		_, err := spec.Parse("fleet.yaml", []byte(strings.Replace(start, "#more", "placements: ["+list+"]", 1)))
		contains(t, err, want)
	}
}

func TestWaveMustKeepQuorum(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	const (
		more = "voters: 2}, {name: eu-2, domain: eu-2.example.com, voters: 1}]}\n" +
			"  - {name: ap, clusters: [{name: ap-1, domain: ap-1.example.com, voters: 5}]}"
		together, apart = "{regions: [eu, us]}", "{regions: [eu]}" + wave
	)
	for _, x := range []struct{ waves, voters, note string }{
		{together, "eu-1-0 eu-1-1 us-1-0", "the wave of eu-1, eu-2, us-1 is split"},
		{apart, "eu-1-0 eu-1-1 us-1-0", ""},
		{apart, "eu-1-0 eu-2-0 us-1-0", "the wave of eu-1, eu-2 is split"},
		{together, "eu-1-0 eu-1-1 ap-1-0", ""},
		{together, "eu-1-0 us-1-0 ap-1-0 ap-1-1 ap-1-2", ""},
	} {
		edits := []string{"voters: 3}]}", more, "learners: 1, core: ['us-a:7000']", "voters: 1, domain: us-1.example.com", apart, x.waves + ", {regions: [ap]}"}
		in := input(append(edits, "sha256:1", "sha256:2")...)
		in.Files, in.Earlier = rendered(edits...), nil
		c := must(New(in))
		l, shard := withPlacements(c, inEU()), &rpc.Replicas{Shard: 2}
		for id := range strings.FieldsSeq(x.voters) {
			shard.Voters = append(shard.Voters, "core-"+id)
		}
		l.Core.State.Layout = &rpc.Layout{Replicas: []*rpc.Replicas{shard}}
		l.Core.Nodes[0].Shards[2].Voters = shard.Voters
		for _, follower := range l.Core.Nodes[1:] {
			for _, led := range l.Core.Nodes[0].Shards[1:] {
				follower.Shards = append(follower.Shards, &rpc.ShardStatus{Shard: led.Shard, State: "follower", Voters: led.Voters})
			}
		}
		p := must(c.Plan(l))
		contains(t, p.Notes, x.note)
		if len(p.Refused) > 0 {
			t.Errorf("%v: got %v, want no refusal", x, p.Refused)
		}
		if x.note == "" && strings.Contains(fmt.Sprint(p.Notes), "is split") {
			t.Errorf("%v: got the notes %q, want no split", x, p.Notes)
		}
		if !p.Waves {
			t.Errorf("%v: got the steps %+v, want waves", x, p.Steps)
		}
	}
}
