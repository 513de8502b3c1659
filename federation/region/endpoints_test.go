package region_test

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/federation/region"
)

func TestSeemsPartitioned(t *testing.T) {
	healthy := region.Node{Voter: true, Reachable: true}
	failing := region.Node{Voter: true, Reachable: true, Problem: "no leader"}
	silent := region.Node{Voter: true}

	for name, c := range map[string]struct {
		own, others region.Node
		want        bool
	}{
		"alone without a leader":        {failing, silent, true},
		"alone with shards of its own":  {healthy, silent, false},
		"its edges can use other nodes": {failing, healthy, false},
		"no leader anywhere":            {failing, failing, false},
	} {
		view := region.View{Regions: []region.Region{
			{Name: "eu", Nodes: []region.Node{c.own}},
			{Name: "us", Nodes: []region.Node{c.others, c.others}},
		}}
		if got := view.SeemsPartitioned("eu"); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestPartitionedRegionComesSecond(t *testing.T) {
	view := region.View{Regions: []region.Region{{Name: "eu", Endpoints: []string{"ws://eu", "tcp://eu"}}}}

	got := view.StartElsewhere([]string{"ws://eu", "tcp://eu", "ws://us", "tcp://us", "ws://ap"}, "eu")
	want := []string{"ws://us", "tcp://us", "ws://eu", "tcp://eu", "ws://ap"}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
