package admin

import (
	"cmp"
	"context"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// shardRecovery is the route of "barrage core recover".
type shardRecovery struct{ core rpc.RecoveryClient }

type recoverIn struct {
	Shard   uint32 `path:"shard"`
	Source  string `json:"source,omitempty" doc:"replica (the default) or empty"`
	Confirm string `json:"confirm,omitempty" doc:"the node of the plan, to carry it out; empty: only return the plan"`
}

func (r shardRecovery) recover(ctx context.Context, in *recoverIn) (*rpc.ShardRecovery, error) {
	req := &rpc.RecoveryRequest{Shard: in.Shard, Source: cmp.Or(in.Source, rpc.FromReplica), Node: in.Confirm}
	switch {
	case req.Source == rpc.FromBackup:
		return nil, protocol.Errorf(protocol.BadArgument, "this process has no access to your backups and their keys: use barrage core recover --from")
	case in.Confirm == "":
		return rpc.DescribeRecovery(r.core.Plan(ctx, req))
	}
	return rpc.DescribeRecovery(rpc.Recover(ctx, r.core, req, nil))
}
