package drill

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
)

// A partitionedNode is a core node on one side of a partition.
type partitionedNode struct {
	rpc.UnimplementedOperatorServer
	leader      string
	unreachable []string
}

func (n partitionedNode) GetNode(context.Context, *rpc.StatusRequest) (*rpc.NodeStatus, error) {
	return &rpc.NodeStatus{Shards: []*rpc.ShardStatus{{Leader: n.leader}}}, nil
}

func (n partitionedNode) ClusterStatus(context.Context, *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	return &rpc.ClusterStatusResponse{Unreachable: n.unreachable}, nil
}

func TestDrillAsksNodeWithLeader(t *testing.T) {
	minority := partitionedNode{unreachable: []string{"c2", "c3"}}
	majority := partitionedNode{leader: "c2", unreachable: []string{"c1"}}
	flags := operatortest.Serve(t, minority, majority)
	d := &drill{part: rpc.PartCore, options: options{Key: "unused.pem", Options: operator.Options{Server: flags[1], TLS: flags[3], Timeout: time.Minute}}}

	err := start(t.Context(), &cli.Call{Args: []string{"c2"}, Out: io.Discard, Err: io.Discard}, d)

	if want := "c1 cannot be reached"; err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
