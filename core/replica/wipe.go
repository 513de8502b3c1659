package replica

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/barrage-im/barrage/core/replica/store"
)

// Data that has left a node is still in its files: in the log until that is truncated, and in the store until it merges
// its tables. Wipe and Scrub force both steps, for placements whose rooms must not be stored anywhere else.

const (
	// wipedFile has the id of the last split whose moved rooms have been removed from all files.
	wipedFile = "forgotten"
	// leftoversFile exists while the store's tables may have KVs of shards that this node does not have.
	leftoversFile = "LEFTOVERS"

	// jobWait is how long a call waits for its job, and jobPoll how often a job checks what it waits for.
	jobWait = time.Second
	jobPoll = 50 * time.Millisecond
)

// Wipe removes from the disk the data of the rooms that splits have moved away. It returns nil when no file has
// any of it. Until then it works in the background, and returns an error that says what it is doing.
func (s *Shard) Wipe(ctx context.Context) error {
	// Another split may happen during a wipe, so repeat until the newest one has been wiped.
	for {
		s.view.RLock()
		split := s.lastSplit()
		index := s.position.Index
		s.view.RUnlock()

		id := strconv.FormatUint(split, 10)
		wipedID := s.wiped.why.Load() // the content of wipedFile
		alreadyWiped := wipedID != nil && *wipedID == id
		if split == 0 || alreadyWiped {
			return nil
		}

		err := s.wiping.await(ctx, s.run, func(ctx context.Context) error {
			if err := s.wipeLog(ctx, index); err != nil {
				return err
			}
			if err := s.wipeState(ctx); err != nil {
				return err
			}
			return s.wiped.set(id)
		})
		if err != nil {
			return err
		}
	}
}

// wipeLog deletes the log's files that have entries up to an index.
func (s *Shard) wipeLog(ctx context.Context, index uint64) error {
	s.logs.Rotate() // only whole files are deleted
	return s.wiping.poll(ctx, "truncating the log", func() (bool, error) {
		end, err := s.logs.LastIndex()
		files, errList := s.logs.Files(time.Now())
		if err = errors.Join(err, errList); err != nil {
			return true, err
		}

		// The oldest file is the last one in the list.
		if len(files) == 0 || files[len(files)-1].First > index {
			return true, nil
		}
		if end == 0 { // an empty log has one file; the others are about to be deleted
			return len(files) == 1, nil
		}

		// Find the end of the file that contains the index.
		for _, f := range files {
			if f.First > index {
				end = min(end, f.First-1)
			}
		}

		// The entries up to there must be applied, sent to the followers, and covered by a snapshot.
		if s.raft.AppliedIndex() < end || s.followerNeeds(end) {
			return false, nil
		}
		if s.snaps.index() < end {
			if err := s.Snapshot(ctx); err != nil || s.snaps.index() < end {
				return false, err
			}
		}
		return false, s.logs.DeleteUpTo(end)
	})
}

// followerNeeds reports whether this node leads, and a follower that responds still lacks an entry.
func (s *Shard) followerNeeds(index uint64) bool {
	return s.IsLeader() && slices.ContainsFunc(s.Peers(), func(p Peer) bool {
		return p.ID != s.node.cfg.Node && s.trans.Responds(p.ID) && s.followers.Get(s.raft.CurrentTerm(), p.ID).Match < index
	})
}

// wipeState removes the shard's earlier generations and deleted records from the store's files.
func (s *Shard) wipeState(ctx context.Context) error {
	if err := s.storeApplied(); err != nil {
		return err
	}

	s.view.RLock()
	old := store.Between(s.space(0), s.space(s.position.Generation))
	s.view.RUnlock()
	return s.node.wipe(ctx, &s.wiping, func() ([]store.Range, error) {
		// A reassignment leaves deleted records in the current generation.
		return []store.Range{store.ShardRange(s.id)}, s.node.store.DeleteRange(old)
	})
}

// Scrub removes from the disk the data of the replicas that this node has deleted, and the copies for splits that did not
// happen. Like Wipe, it works in the background, and returns an error that says what it is doing until it has finished.
func (n *Node) Scrub(ctx context.Context) error {
	for n.leftovers.isSet() {
		err := n.scrubbing.await(ctx, n.run, func(ctx context.Context) error {
			before := n.leftovers.why.Load()
			err := n.wipe(ctx, &n.scrubbing, func() (unused []store.Range, err error) {
				err = n.eachUnused(func(r store.Range) error {
					unused = append(unused, r)
					return n.store.DeleteRange(r)
				})
				return unused, err
			})

			// Each call of discard stores a new pointer. If one has happened meanwhile, the flag stays set for another round.
			n.children.mu.Lock()
			defer n.children.mu.Unlock()
			if err == nil && n.leftovers.why.Load() == before {
				_, err = n.leftovers.clear()
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// discard deletes the KVs of shards that this node does not have, and leaves the rest to Scrub. children.mu is held.
func (n *Node) discard(r store.Range) error {
	if err := n.leftovers.set("the store's files may have deleted shards"); err != nil {
		return err
	}
	return n.store.DeleteRange(r)
}

// discardShard is discard for a replica that is being deleted.
func (n *Node) discardShard(id uint32) error {
	n.children.mu.Lock()
	defer n.children.mu.Unlock()
	return n.discard(store.ShardRange(id))
}

// discardOrphans deletes the children of splits that a crash has interrupted.
func (n *Node) discardOrphans() error {
	return n.eachUnused(func(r store.Range) error {
		if empty, err := n.store.Empty(r); err != nil || empty {
			return store.WrapCorruption(err)
		}
		return n.discard(r)
	})
}

// eachUnused visits the ranges between the shards that this node has or expects. None is added meanwhile.
func (n *Node) eachUnused(visit func(store.Range) error) error {
	n.changing.Lock()
	defer n.changing.Unlock()

	used, err := n.stored()
	if err != nil {
		return err
	}
	n.children.mu.Lock()
	defer n.children.mu.Unlock()
	for id := range n.children.byID { // a child leaves this map only while changing is held, or with its KVs
		used = append(used, id)
	}
	slices.Sort(used)

	from := uint32(0)
	for _, id := range append(used, maxShard) {
		if from < id && err == nil {
			err = visit(store.Between(store.Space{Shard: from}, store.Space{Shard: id}))
		}
		from = id + 1
	}
	return err
}

// wipe removes deleted data from the disk. The callback returns the ranges to rewrite, and should delete them again:
// the store rewrites a table of its lowest level only if something newer overlaps it.
func (n *Node) wipe(ctx context.Context, j *job, ranges func() ([]store.Range, error)) error {
	readersClosed, err := n.store.WatchSnapshots()
	if err != nil {
		return err
	}
	err = j.poll(ctx, "waiting for a backup or another long read to end", func() (bool, error) {
		return readersClosed(), nil
	})
	if err != nil {
		return err
	}

	j.setStatus("rewriting the store's files")
	all, err := ranges()
	for _, r := range all {
		if err == nil {
			err = n.compact(ctx, r)
		}
	}
	if err != nil {
		return err
	}

	deleted, err := n.store.WatchObsoleteTables()
	if err != nil {
		return err
	}
	return j.poll(ctx, "deleting the store's old files", deleted)
}

// A job is work that takes longer than its callers wait. One runs at a time.
type job struct {
	mu      sync.Mutex    // guards the fields below
	running chan struct{} // closed at its end; nil: none runs
	status  string        // for people
	err     error         // of the last one, until a caller has got it
}

// await starts the work unless the job is running, and waits up to jobWait for its result. If the job is still running
// then, the error is its status. If a job has failed while nobody was waiting, the next call only returns that error.
func (j *job) await(ctx context.Context, run func(func(context.Context)) bool, work func(context.Context) error) error {
	j.mu.Lock()
	defer j.mu.Unlock()

	if j.running == nil && j.err == nil {
		done := make(chan struct{})
		started := run(func(ctx context.Context) {
			err := work(ctx)
			j.mu.Lock()
			defer j.mu.Unlock()
			j.running = nil
			j.err = err
			close(done)
		})
		if !started {
			return ErrClosed
		}
		j.running = done
		j.status = "removing old data from the disk"
	}

	if done := j.running; done != nil {
		j.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
		case <-time.After(jobWait):
		}
		j.mu.Lock()
		if j.running != nil {
			return errors.New(j.status)
		}
	}

	err := j.err
	j.err = nil
	return err
}

func (j *job) setStatus(status string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.status = status
}

// poll repeats a step until it is done or fails.
func (j *job) poll(ctx context.Context, status string, step func() (done bool, err error)) error {
	j.setStatus(status)
	for {
		if done, err := step(); done || err != nil {
			return err
		}
		select {
		case <-time.After(jobPoll):
		case <-ctx.Done():
			return ErrClosed
		}
	}
}
