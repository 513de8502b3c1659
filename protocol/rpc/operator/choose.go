package operator

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// probeTimeout is how long a core node may take to describe itself, including the handshake.
const probeTimeout = 2 * time.Second

// controlReplica returns a node's replica of the control shard, or nil.
func controlReplica(node *rpc.NodeStatus) *rpc.ShardStatus {
	i := slices.IndexFunc(node.GetShards(), func(shard *rpc.ShardStatus) bool { return shard.GetShard() == 0 })
	if i < 0 {
		return nil
	}
	return node.GetShards()[i]
}

// HasLeader reports whether a core node knows the leader of the control shard.
func HasLeader(node *rpc.NodeStatus) bool { return controlReplica(node).GetLeader() != "" }

// LacksLeader reports whether a core node has a replica of the control shard, but knows no leader. Such a node still responds,
// but its state may be outdated, and it cannot make changes.
func LacksLeader(node *rpc.NodeStatus) bool { return controlReplica(node) != nil && !HasLeader(node) }

// Connect is Dial, but leaves a node without a leader for another one in the list that has one. If there is none, it warns.
func (o Options) Connect(ctx context.Context, log io.Writer) (*grpc.ClientConn, error) {
	conn, err := o.Dial(log)
	if err != nil {
		return nil, err
	}

	node := probe(ctx, conn)
	if !LacksLeader(node) {
		return conn, nil
	}

	if better := o.dialNodeWithLeader(ctx, node.GetCluster()); better != nil {
		_ = conn.Close() // fails only if it is closed

		// The cluster's status says nothing about a node that it has removed, and that may be the operator's own machine.
		if id := node.GetNode().GetId(); slices.Contains(probe(ctx, better).GetRemoved(), id) {
			_, _ = fmt.Fprintf(log, "warning: using another core node than %s: %s\n", Printable(id), Printable(node.GetProblem()))
		}
		return better, nil
	}

	// The node cannot tell whether the others have gone on without it.
	condition := "has no contact with a leader"
	if controlReplica(node).GetState() == "stopped" {
		condition = "has stopped voting, so it cannot make changes"
	}
	_, _ = fmt.Fprintf(log, "warning: core node %s %s, and what it shows may be outdated; name another one with --server\n",
		Printable(node.GetNode().GetId()), condition)
	return conn, nil
}

// dialNodeWithLeader connects to a node in the list that belongs to a cluster and has a leader. It returns nil if there is none.
func (o Options) dialNodeWithLeader(ctx context.Context, cluster string) *grpc.ClientConn {
	if !strings.Contains(o.Server, ",") {
		return nil
	}
	servers, _ := cli.SplitServers(o.Server) // Dial has checked the list

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var chosen *grpc.ClientConn
	var choose sync.Once
	var probes sync.WaitGroup
	for _, server := range servers {
		conn, err := Options{Server: server, TLS: o.TLS}.Dial(io.Discard)
		if err != nil {
			continue
		}

		probes.Go(func() {
			isChosen := false
			if node := probe(ctx, conn); HasLeader(node) && node.GetCluster() == cluster {
				choose.Do(func() {
					isChosen = true
					chosen = conn
					cancel()
				})
			}
			if !isChosen {
				_ = conn.Close() // fails only if it is closed
			}
		})
	}

	probes.Wait()
	return chosen
}

// probe returns what a node says about itself, or nil. The command's own call then explains the error.
func probe(ctx context.Context, conn *grpc.ClientConn) *rpc.NodeStatus {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	node, err := rpc.NewOperatorClient(conn).GetNode(ctx, &rpc.StatusRequest{})
	if err != nil {
		return nil
	}
	return node
}
