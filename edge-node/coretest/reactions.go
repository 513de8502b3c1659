package coretest

import (
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// react adds an edge's sums to a room's totals, unless they are repeated. Caller holds mu.
func (c *Core) react(l *lane, in *rpc.React) {
	r := c.rooms[in.GetRoom()]
	if r == nil || in.GetCumulative() <= l.reacted {
		return
	}
	l.reacted, r.reactions = in.GetCumulative(), slices.Clone(r.reactions)
	for _, n := range in.GetCounts() {
		r.reactions = rpc.AddReactions(r.reactions, n.GetKind(), n.GetCount())
	}
}
