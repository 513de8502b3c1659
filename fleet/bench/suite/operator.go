package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func (c *cluster) shardsOf(ctx context.Context, node int) ([]*rpc.ShardStatus, error) {
	var status *rpc.ClusterStatusResponse
	err := c.CallNode(ctx, node, func(ctx context.Context, op rpc.OperatorClient) (err error) {
		status, err = op.ClusterStatus(ctx, &rpc.StatusRequest{})
		return err
	})
	if err != nil {
		return nil, err
	}

	for _, n := range status.GetNodes() {
		if n.GetNode().GetAddress() == c.Addresses[node] {
			return n.GetShards(), nil
		}
	}
	return nil, fmt.Errorf("the core node at %s reports no status", c.Addresses[node])
}

// formed returns an error until the first node leads all shards and all nodes vote. With
// fewer voters, an acknowledgement would not wait for a follower.
func (c *cluster) formed(ctx context.Context) error {
	shards, err := c.shardsOf(ctx, 0)
	for _, s := range shards {
		if s.GetState() != "leader" || len(s.GetVoters()) != len(c.Cores) {
			return fmt.Errorf("shard %d has the leader %q and the voters %v", s.GetShard(), s.GetLeader(), s.GetVoters())
		}
	}
	return err
}

func (c *cluster) hasRooms(ctx context.Context, node, want int) error {
	shards, err := c.shardsOf(ctx, node)
	if err != nil {
		return err
	}

	rooms := 0
	for _, s := range shards {
		rooms += int(s.GetRooms())
	}
	if rooms != want {
		return fmt.Errorf("the node has %d rooms instead of %d", rooms, want)
	}
	return nil
}

// roomsWithWindow is the prefix of the rooms whose policy has this flush_window.
func roomsWithWindow(window string) string { return "window-" + window + "-" }

// maxRetain is the highest retention that a policy allows. With it, a load can be read back.
const maxRetain = 1_000_000

// benchPolicies raise the limits that a benchmark would reach. All other settings are the
// defaults.
func benchPolicies(retain int) []*rpc.Policy {
	open := func(prefix, window string) *rpc.Policy {
		return &rpc.Policy{
			Pattern: prefix + "*", PublishRate: 100_000, PublishBurst: 100_000, UserRate: 100_000, UserBurst: 100_000, FlushWindow: window,
			RetainMessages: uint32(cmp.Or(retain, maxRetain)), RetainBytes: 1 << 30,
		}
	}
	return []*rpc.Policy{open("bench-", ""), open(roomsWithWindow("off"), "off"), open(roomsWithWindow("short"), "short")}
}
