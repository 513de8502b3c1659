package replica

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The lifetime of a replica ends when the node closes, or the replica is deleted.
type lifetime struct {
	ctx     context.Context //nolint:containedctx // for callbacks of Raft that have no context
	cancel  context.CancelFunc
	running sync.WaitGroup // added to only while Node.mu is held
}

// Done returns a channel that is closed when the replica is deleted, or its node closes.
func (s *Shard) Done() <-chan struct{} { return s.ctx.Done() }

// run is Node.run for a goroutine that ends with this replica.
func (s *Shard) run(f func(ctx context.Context)) bool {
	n := s.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed || s.ctx.Err() != nil {
		return false
	}

	s.running.Add(1)
	n.running.Go(func() {
		defer s.running.Done()
		f(s.ctx)
	})
	return true
}

// Shards returns the replicas that are open now, by number. The list is shared and never changed.
func (n *Node) Shards() []*Shard { return *n.shards.Load() }

// Shard returns this node's replica of a shard, or nil if it has none.
func (n *Node) Shard(id uint32) *Shard {
	all := n.Shards()
	if i, ok := findShard(all, id); ok {
		return all[i]
	}
	return nil
}

func findShard(all []*Shard, id uint32) (int, bool) {
	return slices.BinarySearchFunc(all, id, func(s *Shard, id uint32) int { return cmp.Compare(s.id, id) })
}

// roomShards returns how many replicas share the node's budgets. The control shard writes too little to count.
func (n *Node) roomShards() int { return max(len(n.Shards())-1, 1) }

// OpenShard starts a replica, unless it is open already. If nothing of it is stored, it waits empty for a leader that
// fills it. It must not be called by a shard's apply goroutine.
func (n *Node) OpenShard(id uint32) (*Shard, error) {
	n.changing.Lock()
	defer n.changing.Unlock()
	return n.openShardLocked(id)
}

// openShardLocked is OpenShard for a caller that holds Node.changing.
func (n *Node) openShardLocked(id uint32) (*Shard, error) {
	all := n.Shards()
	i, open := findShard(all, id)
	switch {
	case open:
		return all[i], nil
	case n.ctx.Err() != nil:
		return nil, ErrClosed
	case id >= maxShard:
		return nil, fmt.Errorf("shard %d is above the highest possible number, %d", id, maxShard-1)
	case n.disk.stopped.Load():
		return nil, ErrStopped
	}

	s, err := openShard(n, id)
	if err != nil {
		return nil, err
	}
	s.reportProblem(time.Now())
	s.proposer.start()
	n.shards.Store(new(slices.Insert(slices.Clone(all), i, s)))
	n.inventory.add(id)

	s.run(s.lead)
	s.run(s.placeLeader)
	s.run(s.verifyInBackground)
	if n.cfg.Opened != nil {
		n.cfg.Opened(s)
	}
	return s, nil
}

func shardDir(dir string, id uint32) string { return filepath.Join(dir, fmt.Sprintf("shard-%d", id)) }

// StoredShards returns the numbers of the shards that have a directory in a data directory, sorted.
func StoredShards(dir string) (ids []uint32, _ error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		number, ok := strings.CutPrefix(e.Name(), "shard-")
		id, parseErr := strconv.ParseUint(number, 10, 16)
		if ok && parseErr == nil && !wasDeleted(dir, uint32(id)) {
			ids = append(ids, uint32(id))
		}
	}
	slices.Sort(ids)
	return ids, err
}

// Shards returns the numbers of the stored shards. Replay may add to them, if it meets a split.
func (o *Offline) Shards() ([]uint32, error) { return o.node.stored() }

// stored returns the shards to open at a start. A split stores the new shard's position before it has a directory.
func (n *Node) stored() ([]uint32, error) {
	ids, err := StoredShards(n.cfg.Dir)
	if err != nil {
		return nil, err
	}
	inStore, err := n.store.Shards()
	if err != nil {
		return nil, err
	}
	ids = append(ids, inStore...)

	deleted, err := n.finishDeletions()
	ids = slices.DeleteFunc(append(ids, n.cfg.Shards...), func(id uint32) bool { return slices.Contains(deleted, id) })
	slices.Sort(ids)
	return slices.Compact(ids), err
}
