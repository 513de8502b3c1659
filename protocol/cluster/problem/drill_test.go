package problem

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestDrillExplainsOnlyItsOwnProblems(t *testing.T) {
	voters := []string{"eu", "us", "ap"}
	st := &rpc.ClusterStatusResponse{
		State: &rpc.ControlState{Cluster: "c", Drill: &rpc.Drill{Part: rpc.PartRegion, Name: "us"}},
		Nodes: []*rpc.NodeStatus{{Node: &rpc.Node{Id: "eu", Region: "eu"}, Shards: []*rpc.ShardStatus{{Voters: voters}}}},
	}
	for _, id := range voters {
		st.State.Nodes = append(st.State.Nodes, &rpc.Node{Id: id, Region: id, Voter: true})
	}
	runbooks := func() map[string]string {
		bySource := map[string]string{}
		for _, item := range List(st, time.Now()) {
			bySource[item.Source] += item.Runbook
		}
		return bySource
	}

	st.DrillLeftMs = new(uint32(30_000))
	during := runbooks()
	if got := during["core node us"]; got != drillPage {
		t.Errorf("the drilled node links to %q", got)
	}
	if got := during["core node ap"]; got != ReplicaMissing.Runbook() {
		t.Errorf("the failed node links to %q", got)
	}
	if got := during[""]; strings.Contains(got, string(LostMajority)) {
		t.Errorf("during the drill, the cluster links to %q", got)
	}
	if got := Summarize(st, time.Now()).Drill; got == nil || !strings.HasPrefix(got.String(), "region us, for another 30s") {
		t.Errorf("the summary has the drill %v", got)
	}

	st.DrillLeftMs = new(uint32(0))
	if got := runbooks()[""]; !strings.Contains(got, string(LostMajority)) {
		t.Errorf("after the drill, the cluster links to %q", got)
	}
}

func TestDrillExplainsOnlyItsOwnLinks(t *testing.T) {
	node := func(region string) *rpc.Node { return &rpc.Node{Id: region, Region: region} }
	links := survey.Links{{A: node("ap"), B: node("eu")}, {A: node("eu"), B: node("us")}}

	for _, drill := range []*rpc.Drill{{Part: rpc.PartRegion, Name: "us"}, {Part: rpc.PartPartition, Name: "us", Other: "eu"}} {
		var items list
		items.addLinks(links, drill)
		items.explainByDrill(drill, nil)

		for _, item := range items {
			if want := strings.Contains(item.Cause, "(us)"); item.Drill != want {
				t.Errorf("drill of a %s: %q is marked: got %t, want %t", drill.GetPart(), item.Cause, item.Drill, want)
			}
		}
	}
}

func TestLinkDrillDoesNotExplainDeadProcesses(t *testing.T) {
	for name, c := range map[string]struct {
		responding []string // regions
		want       bool
	}{
		"a third region would reach them": {responding: []string{"eu", "us"}, want: false},
		"their own region would":          {responding: []string{"eu", "ap"}, want: false},
		"they are behind the link":        {responding: []string{"eu"}, want: true},
	} {
		st := &rpc.ClusterStatusResponse{
			State: &rpc.ControlState{
				Cluster: "c",
				Drill:   &rpc.Drill{Part: rpc.PartPartition, Name: "eu", Other: "ap"},
				Nodes:   []*rpc.Node{{Id: "silent", Region: "ap"}},
			},
			DrillLeftMs: new(uint32(30_000)),
		}
		for _, region := range c.responding {
			st.Nodes = append(st.Nodes, &rpc.NodeStatus{Node: &rpc.Node{Id: region, Region: region}})
		}

		items := List(st, time.Now())

		i := slices.IndexFunc(items, func(item Item) bool { return item.Source == "core node silent" })
		if i < 0 || items[i].Drill != c.want {
			t.Errorf("%s: got %#v, want the silent node with Drill = %t", name, items, c.want)
		}
	}
}
