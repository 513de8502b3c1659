package task

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// compareEvery is how often the replicas of a shard are compared. Each one reads all of its state for that.
	compareEvery = 6 * time.Hour
	// compareTimeout bounds the wait for the checksums of the other replicas.
	compareTimeout = 30 * time.Minute
	// maxCompareBackoff bounds the interval between two requests for them.
	maxCompareBackoff = 30 * time.Second
)

// A Comparer compares this node's replica of one shard with the other replicas. One goroutine owns it.
type Comparer struct {
	shard  *replica.Shard
	shards *shards.Set
	peers  *peers.Pool
	log    *slog.Logger
	wg     sync.WaitGroup

	// The newest comparison that this node has taken part in.
	index  uint64
	began  time.Time
	cancel context.CancelFunc
}

// NewComparer returns the task for one shard.
func NewComparer(shard *replica.Shard, set *shards.Set, pool *peers.Pool, log *slog.Logger) *Comparer {
	return &Comparer{shard: shard, shards: set, peers: pool, log: log, began: time.Now(), cancel: func() {}}
}

// Wait waits for the comparisons, which end with the context of Check.
func (c *Comparer) Wait() { c.wg.Wait() }

// Check compares each new checksum with those of the other replicas. A leader also begins the regular comparisons.
func (c *Comparer) Check(ctx context.Context) {
	shard := c.shard
	if own := shard.Checksum(); own.Index != c.index {
		c.cancel()
		ctx, cancel := context.WithTimeout(ctx, compareTimeout)
		c.index = own.Index
		c.began = time.Now()
		c.cancel = cancel
		c.wg.Go(func() { c.awaitVerdict(ctx, shard, own) })
	}

	if time.Since(c.began) > compareEvery && shard.IsLeader() && shard.Allows(rpc.LevelChecksums) {
		c.began = time.Now()
		c.wg.Go(func() {
			if res := BeginChecksum(ctx, shard); res.GetCode() != 0 {
				c.log.Warn("could not begin to compare the replicas", "shard", shard.ID(), "error", res.GetMessage())
			}
		})
	}
}

// awaitVerdict queries the other nodes for their checksums, until a quorum has the same one.
func (c *Comparer) awaitVerdict(ctx context.Context, shard *replica.Shard, own replica.Checksum) {
	for backoff := call.RetryBackoff; ; backoff = min(2*backoff, maxCompareBackoff) {
		others, _ := c.peers.Statuses(ctx)
		verdict, known, final := evaluate(c.shards.Self(), rpc.Holders(c.shards.State(), shard.ID()), others, shard.ID(), own)
		if known && ctx.Err() == nil {
			if err := shard.SetVerdict(verdict, own.Index); err != nil {
				c.log.Error("could not store the result of comparing the replicas", "shard", shard.ID(), "error", err)
			}
		}

		if final {
			if verdict != replica.Agrees {
				c.log.Error("the replicas differ; keep all data directories, and follow the runbook replica-differs",
					"shard", shard.ID(), "index", own.Index, "serving", verdict != replica.Differs)
			}
			return
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(backoff):
		}
	}
}

// evaluate compares a checksum with those of the nodes that run the same version; another version may store the same
// state in other bytes. known is false if nothing can be said yet, and final is true if no later response can change it.
func evaluate(self *rpc.Node, members []*rpc.Node, others []*rpc.NodeStatus, shard uint32, own replica.Checksum) (v replica.Verdict, known, final bool) {
	replicas := 1
	for _, n := range members {
		if !n.GetRemoved() && n.GetId() != self.GetId() && n.GetVersion() == self.GetVersion() {
			replicas++
		}
	}

	votes := map[string]int{string(own.Sum[:]): 1}
	responded := 1
	for _, n := range others {
		i := slices.IndexFunc(n.GetShards(), func(st *rpc.ShardStatus) bool { return st.GetShard() == shard })
		if i >= 0 && n.GetNode().GetVersion() == self.GetVersion() && n.GetShards()[i].GetChecksumIndex() == own.Index {
			votes[string(n.GetShards()[i].GetChecksum())]++
			responded++
		}
	}

	for sum, n := range votes {
		switch {
		case n <= replicas/2:
			// This checksum has no majority.
		case sum == string(own.Sum[:]):
			return replica.Agrees, true, true
		default:
			return replica.Differs, true, true
		}
	}

	known = len(votes) > 1
	final = responded >= replicas
	return replica.Disputed, known, final
}

// BeginChecksum has the replicas of a shard that this node leads calculate their checksums. shard may be nil.
func BeginChecksum(ctx context.Context, shard *replica.Shard) *rpc.BeginChecksumResponse {
	if shard == nil {
		return &rpc.BeginChecksumResponse{Code: uint32(protocol.NotFound), Message: "there is no shard with this number"}
	}
	if err := rpc.FeatureChecksums.Require(shard.Level()); err != nil {
		return &rpc.BeginChecksumResponse{Code: uint32(err.Code), Message: err.Message}
	}

	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	index, err := shard.BeginChecksum(ctx)
	if err != nil {
		return &rpc.BeginChecksumResponse{Code: uint32(protocol.NoLeader), Message: fmt.Sprintf("shard %d: %v; try again when it has a leader", shard.ID(), err)}
	}
	return &rpc.BeginChecksumResponse{Index: index}
}
