package operator_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
)

// A member is a core node that only describes itself.
type member struct {
	rpc.UnimplementedOperatorServer
	id, cluster, state, leader string
}

func (m member) GetNode(context.Context, *rpc.StatusRequest) (*rpc.NodeStatus, error) {
	control := &rpc.ShardStatus{State: m.state, Leader: m.leader}
	return &rpc.NodeStatus{Node: &rpc.Node{Id: m.id}, Cluster: m.cluster, Shards: []*rpc.ShardStatus{control}}, nil
}

func TestCallAvoidsNodeWithoutLeader(t *testing.T) {
	stopped := member{id: "stopped", cluster: "A", state: "stopped"}
	isolated := member{id: "isolated", cluster: "A", state: "candidate"}
	follower := member{id: "follower", cluster: "A", state: "follower", leader: "x"}

	for name, c := range map[string]struct {
		nodes []rpc.OperatorServer
		want  string
		warns bool
	}{
		"full disk":     {nodes: []rpc.OperatorServer{stopped, isolated, follower}, want: "follower"},
		"partition":     {nodes: []rpc.OperatorServer{isolated, follower}, want: "follower"},
		"no quorum":     {nodes: []rpc.OperatorServer{isolated, isolated}, want: "isolated", warns: true},
		"cut off":       {nodes: []rpc.OperatorServer{isolated}, want: "isolated", warns: true},
		"no other node": {nodes: []rpc.OperatorServer{stopped}, want: "stopped", warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			called, log := call(t, c.nodes...)

			if got := called.GetNode().GetId(); got != c.want {
				t.Errorf("called %s, want %s", got, c.want)
			}
			if warned := strings.Contains(log, "may be outdated"); warned != c.warns {
				t.Errorf("the log is %q; want a warning: %t", log, c.warns)
			}
		})
	}
}

// A stranger has a leader, unless it is the first of its group to be called. So the order of connections does not matter.
type stranger struct {
	rpc.UnimplementedOperatorServer
	cluster string
	first   *atomic.Pointer[stranger]
}

func (s *stranger) GetNode(ctx context.Context, req *rpc.StatusRequest) (*rpc.NodeStatus, error) {
	s.first.CompareAndSwap(nil, s)
	if s.first.Load() == s {
		return member{cluster: s.cluster}.GetNode(ctx, req)
	}
	return member{cluster: s.cluster, leader: "x"}.GetNode(ctx, req)
}

func TestCallStaysInItsCluster(t *testing.T) {
	var first atomic.Pointer[stranger]

	called, _ := call(t, &stranger{cluster: "A", first: &first}, &stranger{cluster: "B", first: &first})

	if got, want := called.GetCluster(), first.Load().cluster; got != want {
		t.Errorf("called cluster %s, want %s", got, want)
	}
}

// call serves some nodes, and returns the one that a command calls, and the command's warnings.
func call(t *testing.T, nodes ...rpc.OperatorServer) (called *rpc.NodeStatus, warnings string) {
	t.Helper()
	flags := operatortest.Serve(t, nodes...)
	options := operator.Options{Server: flags[1], TLS: flags[3]}

	var log strings.Builder
	err := options.Call(t.Context(), &log, func(ctx context.Context, core rpc.OperatorClient) (err error) {
		called, err = core.GetNode(ctx, &rpc.StatusRequest{})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return called, log.String()
}
