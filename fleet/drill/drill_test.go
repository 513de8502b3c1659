package drill

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// cluster is a core node that reports a fixed status.
type cluster struct {
	rpc.OperatorClient
	status *rpc.ClusterStatusResponse
}

func (c cluster) ClusterStatus(context.Context, *rpc.StatusRequest, ...grpc.CallOption) (*rpc.ClusterStatusResponse, error) {
	return c.status, nil
}

// A drill that its clients cannot notice proves nothing. So they first connect to the
// part that is isolated.
func TestClientsBeginWhereTheyWillMissSomething(t *testing.T) {
	edge := func(name, region string) *rpc.Edge {
		return &rpc.Edge{Name: name, Region: region, Endpoints: []string{"ws://" + name, "tcp://" + name, "quic://" + name}}
	}
	state := &rpc.ControlState{
		Nodes:   []*rpc.Node{{Id: "c1", Region: "eu"}, {Id: "old", Region: "mars", Removed: true}},
		Edges:   []*rpc.Edge{edge("e1", "eu"), edge("e2", "eu"), edge("e3", "us"), edge("e4", "ap")},
		Regions: []*rpc.Region{{Name: "us", State: rpc.RegionActive, Endpoints: []string{"wss://us"}}, {Name: "ap", State: rpc.RegionDrained}},
	}
	for _, c := range []struct {
		part, name string
		edges      []string
		missing    string // core node that cannot be reached
		want, err  string
	}{
		{part: "region", name: "eu", want: "eu [ws://e1 tcp://e1 ws://e2 tcp://e2] us [wss://us]"},
		{part: "edge", name: "e2", want: "eu [ws://e2 tcp://e2 ws://e1 tcp://e1] us [wss://us]"},
		{part: "core", name: "c1", edges: []string{"eu=ws://a", "eu=ws://b"}, want: "eu [ws://a ws://b]"},
		{part: "core", name: "c1", edges: []string{"ws://a"}, err: "use REGION=URL"},
		{part: "core", name: "old", err: `there is no core "old"; use one of: c1`},
		{part: "edge", name: "c1", err: "use one of: e1, e2, e3, e4"},
		{part: "region", name: "eu", missing: "c2", err: "c2 cannot be reached: fix that before you start a drill"},
	} {
		st := &rpc.ClusterStatusResponse{State: state}
		if c.missing != "" {
			st.Unreachable = []string{c.missing}
		}
		d := &drill{part: c.part, name: c.name, rpc: cluster{status: st}, options: options{Options: operator.Options{Timeout: time.Second}, Edges: c.edges}}
		err := d.prepare(t.Context())
		var got []string
		for i, region := range d.regions {
			got = append(got, fmt.Sprint(region, " ", d.urls[i]))
		}
		if text := strings.Join(got, " "); text != c.want || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s %s: %q, %v; want %q, %q", c.part, c.name, text, err, c.want, c.err)
		}
	}
}
