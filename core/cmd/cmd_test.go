package cmd

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
)

func TestMain(m *testing.M) {
	operatortest.WithoutContexts()
	m.Run()
}

// node is a cluster of one core node that accepts every change.
type node struct {
	rpc.UnimplementedOperatorServer
}

func (node) ClusterStatus(context.Context, *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	c1 := &rpc.Node{Id: "c1"}
	return &rpc.ClusterStatusResponse{
		State: &rpc.ControlState{Cluster: "test", Nodes: []*rpc.Node{c1}},
		Nodes: []*rpc.NodeStatus{{Node: c1, Shards: []*rpc.ShardStatus{{Checksum: []byte{0xab}}}}},
	}, nil
}

func (node) CompareReplicas(context.Context, *rpc.BeginChecksumRequest) (*rpc.BeginChecksumResponse, error) {
	return &rpc.BeginChecksumResponse{}, nil
}

func (node) DropNode(context.Context, *rpc.RemoveNode) (*rpc.ControlResult, error) {
	return &rpc.ControlResult{}, nil
}

func (node) TransferLeader(context.Context, *rpc.TransferLeaderRequest) (*rpc.ControlResult, error) {
	return &rpc.ControlResult{}, nil
}

func TestCommandsPrintJSON(t *testing.T) {
	flags := operatortest.Serve(t, node{})
	for line, want := range map[string]string{
		"status": `"nodes"`, "compare": `"checksum":"ab"`, "join-info": `"cluster":"test"`, "level": `"level"`,
		"remove c1": `"node": "c1"`, "transfer 1": `"shard": 1`,
	} {
		var out strings.Builder
		err := Command().Run(t.Context(), append(strings.Fields(line+" -o json"), flags...), &out, io.Discard)
		if err != nil || !json.Valid([]byte(out.String())) || !strings.Contains(out.String(), want) {
			t.Errorf("%s: %v\n%s", line, err, &out)
		}
	}
}
