package drill

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

func TestDrillThatTouchedNoClientFails(t *testing.T) {
	st := &rpc.ClusterStatusResponse{State: &rpc.ControlState{
		Nodes: []*rpc.Node{{Id: "c1", Region: "eu"}, {Id: "c2", Region: "us"}, {Id: "learner", Region: "ap"}},
		Edges: []*rpc.Edge{{Name: "e1", Region: "eu", Endpoints: []string{"wss://balancer"}}},
	}}
	for _, n := range st.GetState().GetNodes() {
		st.Nodes = append(st.Nodes, &rpc.NodeStatus{Node: n, Shards: []*rpc.ShardStatus{{Voters: []string{"c1", "c2"}}}})
	}
	for _, c := range []struct {
		part, name string
		account    soak.Report
		passes     bool
	}{
		{"edge", "e1", soak.Report{}, false},
		{"edge", "e1", soak.Report{Max: 3000}, false},
		{"edge", "e1", soak.Report{Reconnects: 1}, true},
		{"region", "eu", soak.Report{Max: 3000}, false},
		{"region", "eu", soak.Report{Moves: 1}, true},
		{"region", "us", soak.Report{}, true}, // no clients, but a voter
		{"region", "ap", soak.Report{}, false},
		{"core", "c1", soak.Report{}, true},
		{"core", "learner", soak.Report{Max: 40}, false},
		{"core", "learner", soak.Report{Max: 3000}, true},
	} {
		var out bytes.Buffer
		d := &drill{part: c.part, name: c.name, rpc: cluster{status: st}, call: &cli.Call{Out: &out}}
		d.options = options{Options: operator.Options{Timeout: time.Minute}, For: 10 * time.Second, Recovery: 10 * time.Second}
		if err := d.prepare(t.Context()); err != nil {
			t.Fatal(err)
		}
		err := d.evaluate(&c.account)
		failed := errors.Is(err, ErrMissed) && strings.Contains(err.Error(), "proved nothing")
		if (err == nil) != c.passes || failed == c.passes || strings.Contains(out.String(), "recovered") != c.passes {
			t.Errorf("%s %s with %+v: %v\n%s", c.part, c.name, c.account, err, &out)
		}
	}
}
