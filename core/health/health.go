// Package health decides whether a core node can serve edges. A node with problems says so, and its edges look for a
// better one. A node that is unfit, because it was removed or its replica differs from the others, sends them away.
package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/directory"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/core/traffic"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Monitor knows whether this node is of use to edges.
type Monitor struct {
	shards    *shards.Set
	directory *directory.Directory
	peers     *peers.Pool
	traffic   *traffic.Monitor
	notJoined func() error
	log       *slog.Logger

	wg       sync.WaitGroup
	removed  atomic.Bool // the other nodes have removed this one from the cluster
	wasFit   atomic.Bool // this node has once had no problem that made it unready
	checking atomic.Bool // checkRemoved is running
}

// NewMonitor returns a monitor. notJoined returns the reason why this node is not a member of its cluster, or nil.
func NewMonitor(set *shards.Set, dir *directory.Directory, pool *peers.Pool, forwarded *traffic.Monitor, notJoined func() error, log *slog.Logger) *Monitor {
	return &Monitor{shards: set, directory: dir, peers: pool, traffic: forwarded, notJoined: notJoined, log: log}
}

// Wait waits for the calls that Check has started.
func (m *Monitor) Wait() { m.wg.Wait() }

// Troubled reports whether a replica has a problem, so that this node may lack new messages.
func (m *Monitor) Troubled() bool {
	return slices.ContainsFunc(m.problems(), func(p problem) bool { return !p.limited && !errors.Is(p.err, ErrNoRelay) })
}

var (
	errRemoved = errors.New("this node was removed from the cluster: stop it. To add it again, run barrage core set-aside, which keeps its data, " +
		"and start it (barrage serve: join again with a new token and an empty directory)")

	// ErrNoLeader is replica.ErrNoLeader for a shard whose requests this node only forwards.
	ErrNoLeader = errors.New("this node has no replica of the shard, and reaches no leader of it")
	// ErrNoRelay means that the link to the leader is broken, or that the leader has just died.
	ErrNoRelay = errors.New("this node's requests to the shard's leader get no response")
)

// Ready returns the reason why this node cannot serve edges, or nil if it can.
func (m *Monitor) Ready() error {
	if err := m.unfit(); err != nil {
		return err
	}
	if m.shards.State().GetCluster() == "" {
		return cmp.Or(m.notJoined(), errors.New("this node is not a member of a cluster yet"))
	}
	for _, p := range m.problems() {
		if !p.limited {
			return fmt.Errorf("shard %s: %w", survey.ShardName(p.shard), p.err)
		}
	}
	return nil
}

// unfit returns the reason why edges must not use this node even if they have no other one, or nil.
func (m *Monitor) unfit() error {
	if m.removed.Load() {
		return errRemoved
	}
	for _, shard := range m.shards.All() {
		if err := shard.Problem(); errors.Is(err, replica.ErrDiffers) {
			return fmt.Errorf("shard %s: %w", survey.ShardName(shard.ID()), err)
		}
	}
	return nil
}

// DisconnectEdges returns the status that ends or refuses an edge's stream, or nil if the stream may go on.
func (m *Monitor) DisconnectEdges() error {
	if err := m.unfit(); err != nil {
		return status.Errorf(codes.Unavailable, "core node %s serves no edges: %v", m.shards.Self().GetId(), err)
	}
	return nil
}

// Check finds out whether this node was removed from the cluster. It does not block; its calls end with ctx.
func (m *Monitor) Check(ctx context.Context) {
	var leaderless []uint32
	all := m.shards.All()
	if m.shards.State().GetLayout() != nil {
		// Check only control. With a layout, a node can leave a room shard and still be a member of the cluster.
		all = all[:1] // control is the first shard
	}
	for _, shard := range all {
		if _, _, hasLeader := shard.Leader(); !hasLeader {
			leaderless = append(leaderless, shard.ID())
		}
	}

	// A removed node no longer hears from any leader, so the other nodes are asked only while a shard has none.
	if len(leaderless) == 0 {
		m.removed.Store(false)
	} else if !m.removed.Load() && m.checking.CompareAndSwap(false, true) {
		m.wg.Go(func() {
			defer m.checking.Store(false)
			m.checkRemoved(ctx, leaderless)
		})
	}
}

// checkRemoved asks the other nodes whether this one was removed. Its own replica may never learn that, because a leader
// stops sending its log to a node that it removes. An interrupted removal or replacement counts too: the control state
// still lists the node then, but the leaders of some shards do not.
func (m *Monitor) checkRemoved(ctx context.Context, leaderless []uint32) {
	self := m.shards.Self().GetId()
	state := m.shards.State()

	// Ignore the shards that this node is still joining, because their leaders may not list it yet. Such a replica knows
	// no members.
	joined := slices.DeleteFunc(leaderless, func(id uint32) bool {
		shard := m.shards.Get(id)
		return shard == nil || len(shard.Peers()) == 0
	})

	responses, _ := m.peers.Statuses(ctx)
	for _, other := range responses {
		droppedByLeader := slices.ContainsFunc(other.GetShards(), func(sh *rpc.ShardStatus) bool {
			return sh.GetLeader() == other.GetNode().GetId() && slices.Contains(joined, sh.GetShard()) &&
				!slices.Contains(sh.GetVoters(), self) && !slices.Contains(sh.GetNonvoters(), self)
		})
		if other.GetCluster() == state.GetCluster() && (droppedByLeader || slices.Contains(other.GetRemoved(), self)) {
			m.removed.Store(true)
			m.log.Error("this node was removed from the cluster, and sends its edges away; stop it", "told_by", other.GetNode().GetId())
			return
		}
	}
}
