package core

import "github.com/barrage-im/barrage/core/replica"

// Understanding returns o for a node whose version supports only a level.
func (o Options) Understanding(level uint32) Options {
	o.level = level
	return o
}

// Shard returns a shard's replica on this node.
func (c *Core) Shard(id uint32) *replica.Shard { return c.node.Shard(id) }

// Node is this node's id.
func (c *Core) Node() string { return c.member.Node }
