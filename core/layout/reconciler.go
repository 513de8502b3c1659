package layout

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

// A Reconciler opens and deletes the replicas of its node as the layout says, and does the node's part of a move. On
// request it also scrubs: it rewrites the node's files, so that no deleted data remains in them.
type Reconciler struct {
	// Set by NewReconciler, never changed.
	node    *replica.Node
	shards  *shards.Set
	space   *spaceCheck
	catchUp func(context.Context) error
	log     *slog.Logger
	scrubs  chan struct{} // capacity 1: the coordinator has requested a scrub

	closedShards []uint32 // replaced shards whose data is still kept; owned by Run

	mu              sync.Mutex // guards the fields below
	cleanRevision   uint64     // the newest layout revision whose unwanted replicas are all deleted
	filesVersion    uint64     // increases whenever deleted data may remain: at the start, a deletion or a split
	countedSplit    uint64     // the newest split that has increased filesVersion
	scrubbedVersion uint64     // filesVersion at the start of the last successful scrub
	lastErr         error      // the error of the last deletion or scrub, or nil
}

// NewReconciler returns a Reconciler. catchUp waits until this node has all that control has committed.
func NewReconciler(node *replica.Node, set *shards.Set, pool *peers.Pool, catchUp func(context.Context) error, log *slog.Logger) *Reconciler {
	return &Reconciler{node: node, shards: set, space: newSpaceCheck(pool), catchUp: catchUp, log: log, scrubs: make(chan struct{}, 1), filesVersion: 1}
}

// Run follows the layout until ctx ends.
func (rec *Reconciler) Run(ctx context.Context) {
	var scrubbing sync.WaitGroup
	defer scrubbing.Wait()
	scrubbing.Go(func() { rec.scrubOnRequest(ctx) })

	var reconciledRevision uint64
	for backoff := minBackoff; ; {
		state, changed := rec.shards.Watch()
		wait := checkEvery
		if revision := state.GetLayout().GetRevision(); revision != reconciledRevision {
			deleteErr := rec.deleteUnwanted(ctx, state)
			openErr := rec.openWanted(state)
			if err := errors.Join(deleteErr, openErr); err == nil {
				reconciledRevision = revision
				backoff = minBackoff
			} else {
				// Warn once, when the backoff reaches its limit.
				if backoff < maxBackoff && 2*backoff >= maxBackoff && ctx.Err() == nil {
					rec.log.Warn("this node does not have the replicas of the layout yet; retrying", "error", err)
				}
				wait = backoff
				backoff = min(2*backoff, maxBackoff)
			}
		}

		if !sleep(ctx, wait, changed) {
			return
		}
	}
}

func (rec *Reconciler) openWanted(state *rpc.ControlState) (err error) {
	for _, r := range state.GetLayout().GetReplicas() {
		if !r.Holds(rec.shards.Self().GetId()) || rec.node.Shard(r.GetShard()) != nil {
			continue
		}
		if parent := rec.pendingParent(state, r.GetShard()); parent != nil {
			err = errors.Join(err, fmt.Errorf("shard %d comes from shard %d, which has not come to the split here", r.GetShard(), parent.ID()))
		} else if _, openErr := rec.node.OpenShard(r.GetShard()); openErr != nil {
			err = errors.Join(err, fmt.Errorf("open shard %d: %w", r.GetShard(), openErr))
		}
	}
	return err
}

// pendingParent returns a local replica of an ancestor of shard id that has not applied its split yet, or nil. Applying
// the split gives the new shard its initial state, so the shard must not be opened before that.
func (rec *Reconciler) pendingParent(state *rpc.ControlState, id uint32) *replica.Shard {
	for _, split := range slices.Backward(state.GetRoutes().GetCuts()) {
		if split.GetSplit() && split.GetTo() == id {
			if parent := rec.node.Shard(split.GetFrom()); parent != nil && shards.LastSplit(parent) < split.GetId() {
				return parent
			}
			// The parent may itself come from a split that is still pending on this node.
			id = split.GetFrom()
		}
	}
	return nil
}

func (rec *Reconciler) unwanted(state *rpc.ControlState) (ids []uint32) {
	self := rec.shards.Self().GetId()
	if shards.NodeOf(state, self) == nil { // a removed node keeps its data, which a recovery may need
		return nil
	}
	for _, shard := range rec.node.Shards() {
		if r := rpc.ReplicasOf(state, shard.ID()); r != nil && !r.Holds(self) || rpc.Obsolete(state, shard.ID()) {
			ids = append(ids, shard.ID())
		}
	}
	return ids
}

// deleteUnwanted deletes the replicas that the layout does not give this node. It first catches up with control's leader,
// because after a power loss this node's state may be from before it was given a shard.
func (rec *Reconciler) deleteUnwanted(ctx context.Context, state *rpc.ControlState) (err error) {
	defer func() {
		rec.mu.Lock()
		defer rec.mu.Unlock()
		rec.lastErr = err
		if err == nil {
			rec.cleanRevision = state.GetLayout().GetRevision()
		}
	}()

	// The replicas that were kept for a recovery can go once their successors have all voters.
	for i, id := range slices.Backward(rec.closedShards) {
		if !awaitsSuccessor(state, id) {
			if _, err := rec.node.OpenShard(id); err != nil { // deleting a shard needs its Raft term, so it must be open
				return fmt.Errorf("open shard %d: %w", id, err)
			}
			rec.closedShards = slices.Delete(rec.closedShards, i, i+1)
		}
	}

	if len(rec.unwanted(state)) == 0 {
		return nil
	}
	if err := rec.catchUp(ctx); err != nil {
		return err
	}
	rec.shards.ViewControl(func(c *control.Control) { state = c.State() })

	for _, id := range rec.unwanted(state) {
		if awaitsSuccessor(state, id) {
			if err := rec.node.CloseShard(id); err != nil {
				return fmt.Errorf("close shard %d: %w", id, err)
			}
			rec.closedShards = append(rec.closedShards, id)
			rec.log.Info("stopped a replica of a recovered shard; its data is kept until the new shard has all its voters", "shard", id)
			continue
		}

		if err := rec.node.DeleteShard(id); err != nil {
			return fmt.Errorf("delete shard %d: %w", id, err)
		}
		rec.mu.Lock()
		rec.filesVersion++
		rec.mu.Unlock()
		rec.log.Info("deleted a replica that has moved to other nodes or was replaced", "shard", id)
	}
	return nil
}

// awaitsSuccessor reports whether a recovery has replaced a shard with a new one that does not have all its voters yet.
// Until it has, the new shard could be lost too, so the old data is kept.
func awaitsSuccessor(state *rpc.ControlState, shard uint32) bool {
	next := rpc.Successor(state, shard)
	r := rpc.ReplicasOf(state, next)
	return next != shard &&
		(!r.GetSettled() || len(r.GetVoters()) < int(rpc.PlacementOf(state, next).GetVoters()) || plan.NewChooser(state, nil).Needed(r) != nil)
}

// CleanUp reports whether this node has deleted the replicas that the layout no longer assigns to it. With req.Scrub, it
// also starts a scrub if one is needed. It waits for neither: the coordinator polls until the result is empty.
func (rec *Reconciler) CleanUp(_ context.Context, req *rpc.CleanUpRequest) (*rpc.StepResult, error) {
	rec.mu.Lock()
	defer rec.mu.Unlock()

	state := rec.shards.State()
	if split := rpc.NewestReshard(state); split != rec.countedSplit {
		rec.countedSplit = split
		rec.filesVersion = rec.filesVersion + 1
	}

	res := &rpc.StepResult{}
	switch {
	case rec.cleanRevision < req.GetRevision() || state.GetLayout().GetRevision() < req.GetRevision() || len(rec.unwanted(state)) > 0:
		res.Waiting = "deleting"
	case req.GetScrub() && rec.scrubbedVersion != rec.filesVersion:
		res.Waiting = "rewriting its files"
		select {
		case rec.scrubs <- struct{}{}:
		default:
		}
	default:
		return res, nil
	}

	if rec.lastErr != nil {
		res.Waiting = rec.lastErr.Error()
		res.Blocked = errors.Is(rec.lastErr, replica.ErrDiskFull)
	}
	return res, nil
}

func (rec *Reconciler) scrubOnRequest(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-rec.scrubs:
		}

		rec.mu.Lock()
		version := rec.filesVersion
		needed := rec.scrubbedVersion != rec.filesVersion
		rec.mu.Unlock()
		if !needed {
			continue
		}

		err := rec.scrub(ctx, rec.shards.State())
		rec.mu.Lock()
		rec.lastErr = err
		if err == nil {
			rec.scrubbedVersion = version
		}
		rec.mu.Unlock()
	}
}

// scrub removes from the files what is left of deleted replicas, and of the names that splits have taken.
func (rec *Reconciler) scrub(ctx context.Context, state *rpc.ControlState) error {
	for _, split := range state.GetRoutes().GetCuts() {
		shard := rec.node.Shard(split.GetFrom())
		if shard == nil {
			continue
		}
		if shards.LastSplit(shard) < split.GetId() {
			return fmt.Errorf("its replica of shard %d has not applied the split yet", shard.ID())
		}
		if err := shard.Wipe(ctx); err != nil {
			return fmt.Errorf("shard %d: %w", shard.ID(), err)
		}
	}
	return rec.node.Scrub(ctx)
}
