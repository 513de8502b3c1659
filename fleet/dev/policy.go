package dev

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// benchPolicy lets "barrage bench" show what the machine can do: its rooms have the
// highest possible rates.
func benchPolicy() *rpc.Policy {
	return &rpc.Policy{
		Pattern: "bench-*", PublishRate: rpc.MaxPublishRate, PublishBurst: rpc.MaxPublishRate,
		UserRate: rpc.MaxPublishRate, UserBurst: rpc.MaxPublishRate,
	}
}

// videoPolicy gives the page, and a first try with a player, tracks that anyone may read.
func videoPolicy() *rpc.Policy {
	return &rpc.Policy{Pattern: "video:*", Track: rpc.TrackPublic}
}

// setPolicies sets the policies of a new cluster. A cluster that already has some
// keeps them.
func (f *federation) setPolicies(ctx context.Context) error {
	conn, err := operator.Options{Server: f.sites[0].address, TLS: f.operatorDir()}.Dial(io.Discard)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	core := rpc.NewOperatorClient(conn)
	now, err := core.GetPolicies(ctx, &rpc.StatusRequest{})
	if err != nil || now.GetVersion() > 0 {
		return err
	}
	homes, err := f.addHomes(ctx, core)
	if err != nil {
		return err
	}
	res, err := core.SetPolicies(ctx, &rpc.PutPolicies{Policies: append([]*rpc.Policy{benchPolicy(), videoPolicy()}, homes...)})
	if err := cmp.Or(err, res.Err()); err != nil {
		return fmt.Errorf("set policies: %w", err)
	}
	return nil
}
