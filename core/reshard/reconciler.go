package reshard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Keeper opens and deletes the replicas of its node as the layout says, and does the node's part of a move.
type Keeper struct {
	// Set by NewKeeper, never changed.
	node    *replica.Node
	shards  *shards.Set
	space   *spaceCheck
	catchUp func(context.Context) error
	log     *slog.Logger
	scrubs  chan struct{} // capacity 1: the coordinator has asked for a scrub

	closed []uint32 // replaced shards whose data is still kept; owned by Run

	mu       sync.Mutex // guards the fields below
	clean    uint64     // the revision of the layout up to which all replicas that it does not want are deleted
	changes  uint64     // counts the start, deletions and cuts: each may leave something in the files
	cut      uint64     // the newest one that changes has counted
	scrubbed uint64     // changes when the last scrub began that has succeeded
	why      error      // of the last deletion or scrub, if it has failed
}

// NewKeeper returns a keeper. catchUp waits until this node has all that control has committed.
func NewKeeper(node *replica.Node, set *shards.Set, pool *peers.Pool, catchUp func(context.Context) error, log *slog.Logger) *Keeper {
	return &Keeper{node: node, shards: set, space: newSpaceCheck(pool), catchUp: catchUp, log: log, scrubs: make(chan struct{}, 1), changes: 1}
}

// Run follows the layout until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	var scrubbing sync.WaitGroup
	defer scrubbing.Wait()
	scrubbing.Go(func() { k.scrubWhenAsked(ctx) })
	var done uint64
	for pause := minPause; ; {
		state, changed := k.shards.Watch()
		wait := checkEvery
		if revision := state.GetLayout().GetRevision(); revision != done {
			if err := errors.Join(k.deleteUnwanted(ctx, state), k.openWanted(state)); err == nil {
				done, pause = revision, minPause
			} else {
				if pause < maxPause && 2*pause >= maxPause && ctx.Err() == nil {
					k.log.Warn("this node does not have the replicas of the layout yet; retrying", "error", err)
				}
				wait, pause = pause, min(2*pause, maxPause)
			}
		}
		if !sleep(ctx, wait, changed) {
			return
		}
	}
}

func (k *Keeper) openWanted(state *rpc.ControlState) (err error) {
	for _, r := range state.GetLayout().GetReplicas() {
		if !r.Holds(k.shards.Self().GetId()) || k.node.Shard(r.GetShard()) != nil {
			continue
		}
		if parent := k.unbornOf(state, r.GetShard()); parent != nil {
			err = errors.Join(err, fmt.Errorf("shard %d comes from shard %d, which has not come to the split here", r.GetShard(), parent.ID()))
		} else if _, failed := k.node.OpenShard(r.GetShard()); failed != nil {
			err = errors.Join(err, fmt.Errorf("open shard %d: %w", r.GetShard(), failed))
		}
	}
	return err
}

// unbornOf returns the replica on this node that may still give a shard its first state, or nil.
func (k *Keeper) unbornOf(state *rpc.ControlState, id uint32) *replica.Shard {
	for _, cut := range slices.Backward(state.GetRoutes().GetCuts()) {
		if cut.GetSplit() && cut.GetTo() == id {
			if parent := k.node.Shard(cut.GetFrom()); parent != nil && shards.LastCut(parent) < cut.GetId() {
				return parent
			}
			id = cut.GetFrom()
		}
	}
	return nil
}

func (k *Keeper) unwanted(state *rpc.ControlState) (ids []uint32) {
	self := k.shards.Self().GetId()
	if shards.NodeOf(state, self) == nil { // a removed node keeps its data, which a recovery may need
		return nil
	}
	for _, shard := range k.node.Shards() {
		if r := rpc.ReplicasOf(state, shard.ID()); r != nil && !r.Holds(self) || rpc.Obsolete(state, shard.ID()) {
			ids = append(ids, shard.ID())
		}
	}
	return ids
}

// deleteUnwanted asks control's leader first. After a loss of power, this node's state may be from before it was given a shard.
func (k *Keeper) deleteUnwanted(ctx context.Context, state *rpc.ControlState) (err error) {
	defer func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.why = err; err == nil {
			k.clean = state.GetLayout().GetRevision()
		}
	}()
	for i, id := range slices.Backward(k.closed) {
		if !awaitsSuccessor(state, id) {
			if _, err := k.node.OpenShard(id); err != nil { // a deletion needs its term
				return fmt.Errorf("open shard %d: %w", id, err)
			}
			k.closed = slices.Delete(k.closed, i, i+1)
		}
	}
	if len(k.unwanted(state)) == 0 {
		return nil
	}
	if err := k.catchUp(ctx); err != nil {
		return err
	}
	k.shards.ViewControl(func(c *control.Control) { state = c.State() })
	for _, id := range k.unwanted(state) {
		if awaitsSuccessor(state, id) {
			if err := k.node.CloseShard(id); err != nil {
				return fmt.Errorf("close shard %d: %w", id, err)
			}
			k.closed = append(k.closed, id)
			k.log.Info("stopped a replica of a recovered shard; its data is kept until the new shard has all its voters", "shard", id)
			continue
		}
		if err := k.node.DeleteShard(id); err != nil {
			return fmt.Errorf("delete shard %d: %w", id, err)
		}
		k.mu.Lock()
		k.changes++
		k.mu.Unlock()
		k.log.Info("deleted a replica that has moved to other nodes or was replaced", "shard", id)
	}
	return nil
}

// awaitsSuccessor reports whether a recovery has replaced a shard by one that lacks voters. That may still be lost.
func awaitsSuccessor(state *rpc.ControlState, shard uint32) bool {
	next := rpc.Successor(state, shard)
	r := rpc.ReplicasOf(state, next)
	return next != shard &&
		(!r.GetSettled() || len(r.GetVoters()) < int(rpc.PlacementOf(state, next).GetVoters()) || plan.NewChooser(state, nil).Needed(r) != nil)
}

// CleanUp says whether this node has deleted what a layout does not give it.
func (k *Keeper) CleanUp(_ context.Context, req *rpc.CleanUpRequest) (*rpc.StepResult, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	state := k.shards.State()
	if cut := rpc.NewestCut(state); cut != k.cut {
		k.cut, k.changes = cut, k.changes+1
	}
	res := &rpc.StepResult{}
	switch {
	case k.clean < req.GetRevision() || state.GetLayout().GetRevision() < req.GetRevision() || len(k.unwanted(state)) > 0:
		res.Waiting = "deleting"
	case req.GetScrub() && k.scrubbed != k.changes:
		res.Waiting = "rewriting its files"
		select {
		case k.scrubs <- struct{}{}:
		default:
		}
	default:
		return res, nil
	}
	if k.why != nil {
		res.Waiting, res.Blocked = k.why.Error(), errors.Is(k.why, replica.ErrDiskFull)
	}
	return res, nil
}

func (k *Keeper) scrubWhenAsked(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.scrubs:
		}
		k.mu.Lock()
		changes, needed := k.changes, k.scrubbed != k.changes
		k.mu.Unlock()
		if !needed {
			continue
		}
		err := k.scrub(ctx, k.shards.State())
		k.mu.Lock()
		if k.why = err; err == nil {
			k.scrubbed = changes
		}
		k.mu.Unlock()
	}
}

// scrub removes from the files what is left of deleted replicas, and of the names that cuts have taken.
func (k *Keeper) scrub(ctx context.Context, state *rpc.ControlState) error {
	for _, cut := range state.GetRoutes().GetCuts() {
		shard := k.node.Shard(cut.GetFrom())
		if shard == nil {
			continue
		}
		if shards.LastCut(shard) < cut.GetId() {
			return fmt.Errorf("its replica of shard %d has not come to the cut yet", shard.ID())
		}
		if err := shard.Forget(ctx); err != nil {
			return fmt.Errorf("shard %d: %w", shard.ID(), err)
		}
	}
	return k.node.Scrub(ctx)
}
