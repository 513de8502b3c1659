package rig

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// callTimeout bounds a request to one core node, which may be frozen or isolated.
const callTimeout = 5 * time.Second

// An OperatorFunc makes requests to the operator service of a core node.
type OperatorFunc func(context.Context, rpc.OperatorClient) error

// DialCore returns a gRPC connection to a core node.
func DialCore(address string, config *tls.Config) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+address, grpc.WithNoProxy(),
		grpc.WithTransportCredentials(credentials.NewTLS(config)), new(clusterid.Pin).DialOption())
}

// CallNode calls f with a client of the core node at c.Addresses[core].
func (c *Cluster) CallNode(ctx context.Context, core int, f OperatorFunc) error {
	conn, err := DialCore(c.Addresses[core], c.Operator.ClientConfig(pki.Core, "h2"))
	if err != nil {
		return err
	}
	defer conn.Close()

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return f(ctx, rpc.NewOperatorClient(conn))
}

// Call calls f for one core node after the other, and stops at the first success.
func (c *Cluster) Call(ctx context.Context, f OperatorFunc) error {
	var errs []error
	for core := range c.Addresses {
		err := c.CallNode(ctx, core, f)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// MustCall repeats Call until it succeeds, and fails t after Timeout.
func (c *Cluster) MustCall(t T, what string, f OperatorFunc) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	Eventually(t, ctx, what, func() error { return c.Call(ctx, f) })
}

// KeepEverything returns a policy that keeps every message, because the checker reads the whole log at the end.
func KeepEverything() *rpc.Policy {
	return &rpc.Policy{
		Pattern: "*", RetainMessages: 1_000_000, RetainBytes: 1 << 30, RetainAgeMs: 24 * 3600 * 1000,
		PublishRate: 100_000, PublishBurst: 100_000, UserRate: 100_000, UserBurst: 100_000,
	}
}

// SetPolicies replaces the room policies, even if that deletes messages. Edges and shards get them a moment later.
func (c *Cluster) SetPolicies(t T, policies ...*rpc.Policy) {
	t.Helper()
	c.MustCall(t, "set the policies", func(ctx context.Context, op rpc.OperatorClient) error {
		current, err := op.GetPolicies(ctx, &rpc.StatusRequest{})
		if err != nil {
			return err
		}
		res, err := op.SetPolicies(ctx, &rpc.PutPolicies{Expect: current.GetVersion(), Policies: policies, AcceptLoss: true})
		return cmp.Or(err, res.Err())
	})
}

// IsNode reports whether an id is that of a core process. A node that was replaced has an id such as c2.2.
func IsNode(id string, p *Process) bool { return id == p.Name || strings.HasPrefix(id, p.Name+".") }

// LeaderOf returns the index of the core that leads a room's shard.
func (c *Cluster) LeaderOf(t T, room string) (leader int) {
	t.Helper()
	c.MustCall(t, "find the leader of "+room, func(ctx context.Context, op rpc.OperatorClient) error {
		s, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
		if err != nil {
			return err
		}

		shard, hasShard := rpc.ShardOf(s.GetState(), room)
		for _, n := range s.GetNodes() {
			leader = slices.IndexFunc(c.Cores, func(p *Process) bool { return IsNode(n.GetNode().GetId(), p) })
			leadsShard := slices.ContainsFunc(n.GetShards(), func(sh *rpc.ShardStatus) bool {
				return sh.GetShard() == shard && sh.GetState() == "leader"
			})
			if hasShard && leader >= 0 && leadsShard {
				return nil
			}
		}
		return fmt.Errorf("nobody leads shard %d", shard)
	})
	return leader
}

// Leader returns the index of the core that leads most room shards.
func (c *Cluster) Leader(t T) int {
	t.Helper()
	var best int
	c.MustCall(t, "find a leader", func(ctx context.Context, op rpc.OperatorClient) error {
		s, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
		if err != nil {
			return err
		}

		// Count the shards that each core leads. Shard 0 is the control shard, which has no rooms.
		shardsLed := make([]int, len(c.Cores))
		for _, n := range s.GetNodes() {
			i := slices.IndexFunc(c.Cores, func(p *Process) bool { return IsNode(n.GetNode().GetId(), p) })
			for _, shard := range n.GetShards() {
				if i >= 0 && shard.GetShard() > 0 && shard.GetState() == "leader" {
					shardsLed[i]++
				}
			}
		}

		best = slices.Index(shardsLed, slices.Max(shardsLed))
		if shardsLed[best] == 0 {
			return errors.New("no core leads a shard")
		}
		return nil
	})
	return best
}

// MoveLeaders hands all room shards to one core node.
func (c *Cluster) MoveLeaders(t T, node *Process) {
	t.Helper()
	c.MustCall(t, "hand all shards to "+node.Name, func(ctx context.Context, op rpc.OperatorClient) error {
		status, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
		if err != nil {
			return err
		}

		elsewhere := map[uint32]string{}
		for _, n := range status.GetNodes() {
			for _, shard := range n.GetShards() {
				if shard.GetShard() > 0 && shard.GetState() == "leader" && n.GetNode().GetId() != node.Name {
					elsewhere[shard.GetShard()] = n.GetNode().GetId()
				}
			}
		}
		if len(elsewhere) == 0 {
			return nil
		}

		for _, shard := range slices.Sorted(maps.Keys(elsewhere)) {
			res, err := op.TransferLeader(ctx, &rpc.TransferLeaderRequest{Shard: shard, Node: node.Name})
			if err != nil {
				return err
			}
			if res.GetCode() != 0 {
				return fmt.Errorf("shard %d: code %d: %s", shard, res.GetCode(), res.GetMessage())
			}
		}

		// The error makes MustCall try again, which verifies that the transfers have taken effect.
		return fmt.Errorf("shards led elsewhere: %v", elsewhere)
	})
}

// CheckLayout returns an error if a core node cannot be reached, or reports an unfinished change to a placement.
func (c *Cluster) CheckLayout(ctx context.Context) (errs error) {
	for i := range c.Addresses {
		errs = errors.Join(errs, c.CallNode(ctx, i, func(ctx context.Context, op rpc.OperatorClient) error {
			st, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
			for _, p := range st.GetState().GetPlacements() {
				if work := rpc.Work(st.GetState(), p.GetName()); work != nil {
					return fmt.Errorf("placement %s: %q", p.GetName(), work.GetSteps())
				}
			}
			return err
		}))
	}
	return errs
}
