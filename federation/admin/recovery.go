package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/service"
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
	return service.RecoverShard(ctx, r.core, in.Shard, in.Source, in.Confirm)
}
