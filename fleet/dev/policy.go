package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/cli"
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

// videoPolicy makes the rooms video:* public tracks, for the page's sample video and for trying out a player.
func videoPolicy() *rpc.Policy {
	return &rpc.Policy{Pattern: "video:*", Track: rpc.TrackPublic}
}

// setPolicies sets the policies of the dev server.
func (f *federation) setPolicies(ctx context.Context) error {
	return setFirstPolicies(ctx, operator.Options{Server: f.sites[0].address, TLS: f.operatorDir()}, func(core rpc.OperatorClient) ([]*rpc.Policy, error) {
		homes, err := f.addHomes(ctx, core)
		return append([]*rpc.Policy{benchPolicy(), videoPolicy()}, homes...), err
	})
}

// setVideoPolicy sets videoPolicy for "barrage dev page", whose cluster runs in other processes.
// That cluster may still be starting, so it retries until ctx ends.
func setVideoPolicy(ctx context.Context, c *cli.Call, cluster operator.Options) {
	const interval = time.Second
	const usualStart = 30 * time.Second

	began := time.Now()
	warned := false
	for {
		err := setFirstPolicies(ctx, cluster, func(core rpc.OperatorClient) ([]*rpc.Policy, error) {
			return []*rpc.Policy{videoPolicy()}, checkNoVideoRooms(ctx, core)
		})
		if errors.Is(err, errVideoRooms) {
			c.Warnf("%v", err)
			return
		}
		if err == nil {
			return
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
		if !warned && time.Since(began) > usualStart {
			c.Warnf("the rooms video:* are not tracks yet; retrying: %s", rpc.Detail(err))
			warned = true
		}
	}
}

var errVideoRooms = errors.New("the cluster has chat rooms video:*, so they were not made tracks, and the sample video has no comments; " +
	"to change that, set a policy with track: public for video:sample")

// checkNoVideoRooms returns an error if videoPolicy would apply to existing rooms. As tracks, they
// would refuse their clients' messages, and be kept forever.
func checkNoVideoRooms(ctx context.Context, core rpc.OperatorClient) error {
	for cursor := ""; ; {
		page, err := core.ListRooms(ctx, &rpc.ListRoomsRequest{Pattern: videoPolicy().Pattern, Cursor: cursor, Limit: 1})
		if len(page.GetRooms()) > 0 {
			return errVideoRooms
		}
		cursor = page.GetCursor()
		if cursor == "" {
			return err
		}
	}
}

// firstPolicies prepares a new cluster, and returns its policies. It may be called more than once.
type firstPolicies func(rpc.OperatorClient) ([]*rpc.Policy, error)

// setFirstPolicies sets the policies of a new cluster. A cluster that already has some keeps them.
func setFirstPolicies(ctx context.Context, cluster operator.Options, first firstPolicies) error {
	conn, err := cluster.Dial(io.Discard)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()

	return ensurePolicies(ctx, rpc.NewOperatorClient(conn), first)
}

// ensurePolicies retries tryFirstPolicies while the control shard changes its leader, as it often does
// in a cluster's first seconds.
func ensurePolicies(ctx context.Context, core rpc.OperatorClient, first firstPolicies) error {
	const retryInterval = 100 * time.Millisecond

	for {
		err := tryFirstPolicies(ctx, core, first)

		leaderChanged := errors.Is(err, &protocol.Error{Code: protocol.Unavailable})
		// An earlier attempt may have succeeded although it returned an error. If this node had not applied
		// it yet, we have read an outdated version of the policies, and core refuses the write.
		readTooEarly := errors.Is(err, &protocol.Error{Code: protocol.EpochChanged})
		if !leaderChanged && !readTooEarly {
			return err
		}

		select {
		case <-ctx.Done():
			return err
		case <-time.After(retryInterval):
		}
	}
}

// tryFirstPolicies sets the policies only if none were ever set, which their version 0 shows.
func tryFirstPolicies(ctx context.Context, core rpc.OperatorClient, first firstPolicies) error {
	current, err := core.GetPolicies(ctx, &rpc.StatusRequest{})
	if err != nil || current.GetVersion() > 0 {
		return err
	}

	policies, err := first(core)
	if err != nil {
		return err
	}

	res, err := core.SetPolicies(ctx, &rpc.PutPolicies{Policies: policies})
	if err := cmp.Or(err, res.Err()); err != nil {
		return fmt.Errorf("set policies: %w", err)
	}
	return nil
}
