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

// Run checks until the node has its votes, or ctx ends. empty says that the node has started without data.
func (s *Startup) Run(ctx context.Context, empty bool) {
	id := s.Shards.Self().GetId()
	for backoff := minStartupBackoff; ; {
		if s.Joined() {
			// A node that has lost its data joins again with a number after its name.
			replacesOldID := empty && shards.BaseName(id) != id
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

// check queries the other nodes only if necessary, because one that is down delays the response.
func (s *Startup) check(ctx context.Context, replaces bool) error {
	state := s.Shards.State()
	self := &rpc.NodeStatus{Node: s.Shards.Self()}
	for _, shard := range s.Shards.All() {
		self.Shards = append(self.Shards, shard.Status())
	}

	err := plan.MissingVote(state, self, nil, replaces)
	if err == nil || state.GetLayout() == nil {
		return err
	}

	others, _ := s.Peers.Statuses(ctx)
	return plan.MissingVote(state, self, others, replaces)
}
