package region

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestVersionsDuringRollout(t *testing.T) {
	state := &rpc.ControlState{
		Nodes: []*rpc.Node{{Id: "a", Region: "ap", Version: "v1"}, {Id: "e", Region: "eu", Version: "v1"}, {Id: "u", Region: "us", Version: "v2"}},
		Edges: []*rpc.Edge{{Name: "silent", Region: "ap"}, {Name: "old", Region: "us"}},
	}
	nodes := []*rpc.NodeStatus{{Node: state.Nodes[1]}, {Node: state.Nodes[2], HoldsLevel: "v2 is under way"}}
	edges := []EdgeActivity{{Name: "new", Region: "us", Version: "v2"}, {Name: "newer", Region: "us", Version: "v2"}, {Name: "old", Region: "us", Version: "v1"}}
	want := []Versions{
		{"us", 1, []VersionCount{{"v2", 1}}, []VersionCount{{"v1", 1}, {"v2", 2}}, "v2 is under way"},
		{"eu", 2, []VersionCount{{"v1", 1}}, nil, ""},
		{"sa", 2, nil, nil, ""},
		{"ap", 0, []VersionCount{{"", 1}}, []VersionCount{{"", 1}}, ""},
	}
	if got := NewView(state, nodes).Versions(nodes, edges, "us\neu sa\n"); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}
