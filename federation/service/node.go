package service

import (
	"cmp"
	"context"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// IsMember reports whether a core node belongs to the cluster.
func IsMember(state *rpc.ControlState, node string) bool {
	return slices.ContainsFunc(state.GetNodes(), func(n *rpc.Node) bool { return n.GetId() == node && !n.GetRemoved() })
}

// RemoveNode removes a core node permanently. With lost, it also leaves room shards that have no quorum.
func RemoveNode(ctx context.Context, core rpc.OperatorClient, node string, lost bool) error {
	return callError(core.DropNode(ctx, &rpc.RemoveNode{Id: node, Lost: lost}))
}

// TransferLeader transfers a shard's leadership to a node, or to any other voter if node is empty.
func TransferLeader(ctx context.Context, core rpc.OperatorClient, shard uint32, node string) error {
	return callError(core.TransferLeader(ctx, &rpc.TransferLeaderRequest{Shard: shard, Node: node}))
}

// PinLevel pins the cluster's level, or lets it rise.
func PinLevel(ctx context.Context, core rpc.OperatorClient, pinned bool, reason string) error {
	return callError(core.DecideLevel(ctx, &rpc.LevelDecision{Hold: pinned, Reason: reason}))
}

// RecoverShard replaces a room shard that has lost its quorum. Without a node, it only returns
// the plan, which names the node to pass.
func RecoverShard(ctx context.Context, core rpc.RecoveryClient, shard uint32, source, node string) (*rpc.ShardRecovery, error) {
	req := &rpc.RecoveryRequest{Shard: shard, Source: cmp.Or(source, rpc.FromReplica), Node: node}
	switch {
	case req.Source == rpc.FromBackup:
		return nil, protocol.Errorf(protocol.BadArgument, "this process has no access to your backups and their keys: use barrage core recover --from")
	case node == "":
		return rpc.DescribeRecovery(core.Plan(ctx, req))
	}
	return rpc.DescribeRecovery(rpc.Recover(ctx, core, req, nil))
}
