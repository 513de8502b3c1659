package core

import (
	"context"
	"net"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/ops/memory"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// WithLevel returns o for a node whose version supports no level above the given one.
func (o Options) WithLevel(level uint32) Options {
	o.level = level
	return o
}

// WithDisk returns o for a node with a simulated amount of free space.
func (o Options) WithDisk(measure func() (free, total uint64)) Options {
	o.disk = measure
	return o
}

// WithMemory returns o for a node with a simulated use of memory.
func (o Options) WithMemory(used func() int64) Options {
	o.runtime = func() memory.Runtime { return memory.Runtime{Live: used()} }
	return o
}

// WithWaiting returns o for a node that reports what it waits for while it has no data.
func (o Options) WithWaiting(report func(error)) Options {
	o.waiting = report
	return o
}

// Shard returns a shard's replica on this node.
func (c *Core) Shard(id uint32) *replica.Shard { return c.node.Shard(id) }

// Node is this node's id.
func (c *Core) Node() string { return c.member.Node }

// Cluster is the id of this node's cluster.
func (c *Core) Cluster() string { return c.member.Cluster }

// DialRaft opens a connection as this node's replicas do.
func (c *Core) DialRaft(ctx context.Context, address string) (net.Conn, error) {
	return c.server.Replicas(replica.Config{}).Dial(ctx, address)
}

// ViewControl calls f with the state of this node's replica of control, which State has a moment later.
func (c *Core) ViewControl(f func(*rpc.ControlState)) {
	c.node.Shard(shards.ControlID).View(func(m machine.Machine, _ machine.Reader) { f(m.(*control.Control).State()) })
}

// TryToJoin makes one attempt to join the node's cluster through some seeds.
func (c *Core) TryToJoin(ctx context.Context, seeds ...string) error {
	return c.server.Members().Join(ctx, c.member.Cluster, seeds)
}
