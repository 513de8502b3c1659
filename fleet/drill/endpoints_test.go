package drill

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestRegionWithoutClientsIsReported(t *testing.T) {
	state := &rpc.ControlState{
		Nodes: []*rpc.Node{{Region: "ap"}, {Region: "eu"}, {Region: "sa"}, {Region: "mars", Removed: true}},
		Edges: []*rpc.Edge{
			{Region: "eu", Endpoints: []string{"ws://eu"}},
			{Region: "us", Endpoints: []string{"quic://us"}},
		},
		Regions: []*rpc.Region{{Name: "sa", State: rpc.RegionDrained}},
	}
	for name, c := range map[string]struct{ edges, want []string }{
		"advertised": {want: []string{
			"the drill has no clients in region ap, because none of its edges is attached to core",
			"the drill has no clients in region us, because its edges are stopping, or advertise no URL over TCP",
		}},
		"typo": {
			edges: []string{"eu=ws://eu", "us=ws://us", "pa=ws://ap"},
			want:  []string{"the drill has no clients in region ap, because --edges has no URL over TCP for it"},
		},
		"complete": {edges: []string{"eu=ws://eu", "us=ws://us", "ap=ws://ap"}},
	} {
		d := &drill{options: options{Edges: c.edges}}
		err := d.findEndpoints(state)
		if err != nil || !slices.Equal(d.warnings, c.want) {
			t.Errorf("%s: got %q, %v; want %q", name, d.warnings, err, c.want)
		}
	}
}
