package upstream

import (
	"sync/atomic"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A coreView is what all parts of a Client share: the cluster's state and the current link. Anyone may
// read it without a lock. The link and the routes are replaced under the locks of laneSet.
type coreView struct {
	state atomic.Pointer[rpc.ControlState]
	link  atomic.Pointer[link] // nil: not connected
}

// shard returns the shard of a room; false until core has been reached once. The result stays valid while the caller
// holds laneSet.mu or roster.mu.
func (v *coreView) shard(room string) (uint32, bool) {
	state := v.state.Load()
	if state == nil {
		return 0, false
	}
	return rpc.ShardOf(state, room)
}

// shardsMayBeSpread reports whether the shards may stand on different nodes.
func (v *coreView) shardsMayBeSpread() bool {
	state := v.state.Load()
	return len(state.GetPlacements()) > 1 || state.GetRoutes() != nil
}
