package health

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The interval between two checks of a Startup grows from the first value to the second.
const minStartupBackoff, maxStartupBackoff = 5 * time.Millisecond, 250 * time.Millisecond

// A Startup keeps a node unready until it votes in the shards that need it, because automation stops the next node when
// this one is ready. Once the check has passed, it is never repeated: later moves must not take serving nodes out of their
// load balancers.
type Startup struct {
	Shards *shards.Set
	Peers  *peers.Pool
	// Joined reports whether this node serves, and the cluster has no earlier id of it.
	Joined func() bool

	result atomic.Pointer[error] // nil before the first check
}

var errStarting = errors.New("this node has not finished joining its shards")

// Err returns what the node is waiting for, or nil.
func (s *Startup) Err() error {
	if err := s.result.Load(); err != nil {
		return *err
	}
	return errStarting
}

// Run repeats the check until the node votes in all shards that need it, or ctx ends.
func (s *Startup) Run(ctx context.Context, startedWithoutData bool) {
	id := s.Shards.Self().GetId()
	for backoff := minStartupBackoff; ; {
		if s.Joined() {
			// A node that has lost its data joins again with a number after its name.
			replacesOldID := startedWithoutData && shards.BaseName(id) != id
			err := s.check(ctx, replacesOldID)
			s.result.Store(&err)
			if err == nil {
				return
			}
			backoff = min(2*backoff, maxStartupBackoff)
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(backoff):
		}
	}
}

// check returns an error if a shard still needs this node's vote. It first decides from this node's own replicas. Only if
// that fails does it decide again with the statuses of the other nodes, because a node that is down delays that query.
func (s *Startup) check(ctx context.Context, replacesOldID bool) error {
	state := s.Shards.State()
	self := &rpc.NodeStatus{Node: s.Shards.Self()}
	for _, shard := range s.Shards.All() {
		self.Shards = append(self.Shards, shard.Status())
	}

	err := plan.MissingVote(state, self, nil, replacesOldID)
	if err == nil || state.GetLayout() == nil {
		return err
	}

	others, _ := s.Peers.Statuses(ctx)
	return plan.MissingVote(state, self, others, replacesOldID)
}
