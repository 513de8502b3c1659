package api

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// DecideCut handles the command only if this node leads the shard. It does not forward it.
func (p peerService) DecideCut(ctx context.Context, req *rpc.CutShard) (*rpc.Result, error) {
	shard := p.s.shards.RoomShard(req.GetCut().GetFrom())
	if shard == nil || !shard.IsLeader() {
		return &rpc.Result{Code: uint32(protocol.NotLeader)}, nil
	}
	if !shard.Allows(rpc.LevelPlacements) {
		return &rpc.Result{Code: uint32(protocol.Unavailable)}, nil
	}
	cmd := proto.CloneOf(req)
	if cmd.GetCut().GetSplit() && !cmd.GetCancel() {
		cmd.FirstIndex, cmd.Members = shard.PlanChild()
	}
	return shards.SubmitHere(ctx, shard, &rpc.Command{Op: &rpc.Command_CutShard{CutShard: cmd}})
}

// PrepareSplit starts or continues this node's early copy.
func (p peerService) PrepareSplit(_ context.Context, split *rpc.Cut) (*rpc.StepResult, error) {
	shard := p.s.shards.RoomShard(split.GetFrom())
	if shard == nil {
		return &rpc.StepResult{Waiting: "opening the shard"}, nil
	}
	res, err := shard.PrepareSplit(split)
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return res, nil
}
