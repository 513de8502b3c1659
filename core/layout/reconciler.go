package layout

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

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

	mu              sync.Mutex // guards the fields below
	filesVersion    uint64     // increases whenever deleted data may remain: at the start, a deletion or a split
	countedSplit    uint64     // the newest split that has increased filesVersion
	scrubbedVersion uint64     // filesVersion at the start of the last successful scrub
	deleteErr       error      // the error of the last attempt to delete the unwanted replicas, or nil
	scrubErr        error      // the error of the last scrub, or nil
}

// NewReconciler returns a Reconciler. catchUp waits until this node has all that control has committed.
func NewReconciler(node *replica.Node, set *shards.Set, pool *peers.Pool, catchUp func(context.Context) error, log *slog.Logger) *Reconciler {
	return &Reconciler{node: node, shards: set, space: newSpaceCheck(pool), catchUp: catchUp, log: log, scrubs: make(chan struct{}, 1), filesVersion: 1}
}

// Run compares the node's replicas with the layout whenever either changes, until ctx ends. The layout alone is not
// enough: a replica that is behind may apply a split, and so create a shard, long after the layout has moved that shard.
func (rec *Reconciler) Run(ctx context.Context) {
	var scrubbing sync.WaitGroup
	defer scrubbing.Wait()
	scrubbing.Go(func() { rec.scrubOnRequest(ctx) })

	for backoff := minBackoff; ctx.Err() == nil; {
		_, stateChanged := rec.shards.Watch()
		_, replicaAdded := rec.node.Inventory()

		deleteErr := rec.deleteUnwanted(ctx)
		openErr := rec.openWanted(rec.state())
		rec.mu.Lock()
		rec.deleteErr = deleteErr
		rec.mu.Unlock()

		var retry <-chan time.Time
		if err := errors.Join(deleteErr, openErr); err == nil {
			backoff = minBackoff
		} else {
			// Warn once, when the backoff reaches its limit.
			if backoff < maxBackoff && 2*backoff >= maxBackoff && ctx.Err() == nil {
				rec.log.Warn("this node does not have the replicas of the layout yet; retrying", "error", err)
			}
			retry = time.After(backoff)
			backoff = min(2*backoff, maxBackoff)

			// A deletion opens its replica first. If it keeps failing, that must not cut the backoff short.
			replicaAdded = nil
		}

		select {
		case <-ctx.Done():
		case <-stateChanged:
		case <-replicaAdded:
		case <-retry:
		}
	}
}

// state returns the newest state, straight from control's state machine. The copy in shards.Set lags slightly behind, so it
// may still want a replica that has just been deleted.
func (rec *Reconciler) state() (state *rpc.ControlState) {
	rec.shards.ViewControl(func(c *control.Control) { state = c.State() })
	return state
}

func (rec *Reconciler) openWanted(state *rpc.ControlState) (err error) {
	for _, r := range state.GetLayout().GetReplicas() {
		if !r.Holds(rec.shards.Self().GetId()) || rec.node.Shard(r.GetShard()) != nil {
			continue
		}
		if pending := rec.pendingSplit(state, r.GetShard()); pending != nil {
			err = errors.Join(err, fmt.Errorf("open shard %d: %w", r.GetShard(), pending))
		} else if _, openErr := rec.node.OpenShard(r.GetShard()); openErr != nil {
			err = errors.Join(err, fmt.Errorf("open shard %d: %w", r.GetShard(), openErr))
		}
	}
	return err
}

// pendingSplit returns an error if this node has a replica of an ancestor of shard id that has not applied its split yet.
// Applying the split creates the shard. Before that, the shard must not be opened, and does not count as deleted.
func (rec *Reconciler) pendingSplit(state *rpc.ControlState, id uint32) error {
	splits := state.GetRoutes().GetCuts()
	i := slices.IndexFunc(splits, func(split *rpc.Cut) bool { return split.GetSplit() && split.GetTo() == id })
	if i < 0 {
		return nil
	}
	parentID := splits[i].GetFrom()

	// Look at the older ancestors first. If one of them applies its split meanwhile, its child is then in the inventory.
	if err := rec.pendingSplit(state, parentID); err != nil {
		return err
	}

	stored, _ := rec.node.Inventory()
	parent := rec.node.Shard(parentID)
	isBehind := parent != nil && shards.LastSplit(parent) < splits[i].GetId()
	isOpening := parent == nil && slices.Contains(stored, parentID) && !rpc.Obsolete(state, parentID)
	if isBehind || isOpening {
		return errSplitPending(parentID)
	}
	return nil
}

func errSplitPending(parent uint32) error {
	return fmt.Errorf("its replica of shard %d has not applied the split yet", parent)
}

// unwanted returns the replicas that this node must delete or stop.
func (rec *Reconciler) unwanted(state *rpc.ControlState) (ids []uint32) {
	self := rec.shards.Self().GetId()
	if shards.NodeOf(state, self) == nil { // a removed node keeps its data, which a recovery may need
		return nil
	}

	stored, _ := rec.node.Inventory()
	for _, id := range stored {
		r := rpc.ReplicasOf(state, id)
		hasMoved := r != nil && !r.Holds(self)
		isKeptStopped := rec.node.Shard(id) == nil && awaitsSuccessor(state, id)
		if hasMoved || rpc.Obsolete(state, id) && !isKeptStopped {
			ids = append(ids, id)
		}
	}
	return ids
}

// deleteUnwanted deletes the replicas that the layout does not give this node. It first catches up with control's leader,
// because after a power loss this node's state may be from before it was given a shard.
func (rec *Reconciler) deleteUnwanted(ctx context.Context) error {
	if len(rec.unwanted(rec.state())) == 0 {
		return nil
	}
	if err := rec.catchUp(ctx); err != nil {
		return err
	}

	state := rec.state()
	for _, id := range rec.unwanted(state) {
		if awaitsSuccessor(state, id) {
			if err := rec.node.CloseShard(id); err != nil {
				return fmt.Errorf("close shard %d: %w", id, err)
			}
			rec.log.Info("stopped a replica of a recovered shard; its data is kept until the new shard has all its voters", "shard", id)
			continue
		}

		// CleanUp holds no lock against a deletion. So the need for a scrub is noted before the replica disappears, and
		// again afterwards for a scrub that began in between.
		rec.noteLeftovers()
		if err := rec.node.DeleteShard(id); err != nil {
			return fmt.Errorf("delete shard %d: %w", id, err)
		}
		rec.noteLeftovers()
		rec.log.Info("deleted a replica that has moved to other nodes or was replaced", "shard", id)
	}
	return nil
}

// noteLeftovers records that the files may contain deleted data.
func (rec *Reconciler) noteLeftovers() {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	rec.filesVersion++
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
	// The pending splits are checked before the replicas, so that a split that is applied meanwhile shows in one of them.
	state := rec.state()
	pending := rec.splitBeforeDeletion(state)
	hasUnwanted := len(rec.unwanted(state)) > 0

	rec.mu.Lock()
	defer rec.mu.Unlock()
	if split := rpc.NewestReshard(state); split != rec.countedSplit {
		rec.countedSplit = split
		rec.filesVersion++
	}

	switch {
	case state.GetLayout().GetRevision() < req.GetRevision() || hasUnwanted:
		return waitingFor("deleting", rec.deleteErr), nil
	case pending != nil:
		return &rpc.StepResult{Waiting: pending.Error()}, nil
	case req.GetScrub() && rec.scrubbedVersion != rec.filesVersion:
		select {
		case rec.scrubs <- struct{}{}:
		default:
		}
		return waitingFor("rewriting its files", rec.scrubErr), nil
	}
	return &rpc.StepResult{}, nil
}

// splitBeforeDeletion returns an error if this node must delete a replica that a pending split has yet to create.
func (rec *Reconciler) splitBeforeDeletion(state *rpc.ControlState) error {
	for _, r := range state.GetLayout().GetReplicas() {
		if !slices.Contains(r.GetDeleting(), rec.shards.Self().GetId()) {
			continue
		}
		if err := rec.pendingSplit(state, r.GetShard()); err != nil {
			return err
		}
	}
	return nil
}

// waitingFor returns the result for unfinished work. If its last attempt has failed, the result has that error instead.
func waitingFor(work string, lastErr error) *rpc.StepResult {
	if lastErr != nil {
		return &rpc.StepResult{Waiting: lastErr.Error(), Blocked: errors.Is(lastErr, replica.ErrDiskFull)}
	}
	return &rpc.StepResult{Waiting: work}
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
		rec.scrubErr = err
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
			return errSplitPending(shard.ID())
		}
		if err := shard.Wipe(ctx); err != nil {
			return fmt.Errorf("shard %d: %w", shard.ID(), err)
		}
	}
	return rec.node.Scrub(ctx)
}
