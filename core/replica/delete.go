package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// A deleted replica leaves a file with its last term. A peer that has missed the removal may still count it as a voter.
// So if the replica comes back, it refuses the leaders of older terms.
const deletedSuffix = ".deleted"

func deletedFile(dir string, id uint32) string { return shardDir(dir, id) + deletedSuffix }

func wasDeleted(dir string, id uint32) bool {
	_, err := os.Stat(deletedFile(dir, id))
	return err == nil
}

// DeleteShard deletes the log and the state of a replica, whether it is open or not. The caller must know that the
// shard's group no longer needs it. Whoever still has the replica gets ErrClosed from its readers.
func (n *Node) DeleteShard(id uint32) error {
	n.changing.Lock()
	defer n.changing.Unlock()

	// The deletion records the replica's term, which only an open replica has.
	if stored, _ := n.Inventory(); slices.Contains(stored, id) {
		if _, err := n.openShardLocked(id); err != nil {
			return err
		}
	}
	s, err := n.stopShard(id)
	if s == nil {
		return err
	}

	// The file comes first, so that the next start can complete the deletion after a crash.
	if err := durable.Write(deletedFile(n.cfg.Dir, id), 0o600, fmt.Appendln(nil, s.raft.CurrentTerm())); err != nil {
		return err
	}
	if _, _, err := n.finishDeletion(id); err != nil {
		return err
	}
	n.inventory.remove(id)
	return nil
}

// CloseShard stops a replica, and keeps its data. OpenShard and the next start open it again.
func (n *Node) CloseShard(id uint32) error {
	n.changing.Lock()
	defer n.changing.Unlock()
	_, err := n.stopShard(id)
	return err
}

// stopShard takes a replica out of the list, stops it and returns it. If the replica is not open, both results are nil.
// The caller holds Node.changing.
func (n *Node) stopShard(id uint32) (*Shard, error) {
	all := n.Shards()
	i, open := findShard(all, id)
	if !open || n.ctx.Err() != nil {
		return nil, n.ctx.Err()
	}

	s := all[i]
	n.shards.Store(new(slices.Delete(slices.Clone(all), i, i+1)))

	// Shard.run checks the context under this lock, so no goroutine can start after the cancellation.
	n.mu.Lock()
	s.cancel()
	n.mu.Unlock()
	if err := s.shutdown(); err != nil {
		n.fatal(err)
		return nil, err
	}
	s.running.Wait()

	s.view.Lock()
	s.broken = ErrClosed
	s.unstored.err = ErrClosed
	s.view.Unlock()

	n.metrics.remove(id)
	return s, nil
}

// finishDeletions completes the deletions that a crash has interrupted. It returns all deleted shards.
func (n *Node) finishDeletions() (ids []uint32, _ error) {
	entries, err := os.ReadDir(n.cfg.Dir)
	for _, e := range entries {
		// The name of such a file is, for example, "shard-3.deleted".
		number, ok := strings.CutSuffix(strings.TrimPrefix(e.Name(), "shard-"), deletedSuffix)
		id, parseErr := strconv.ParseUint(number, 10, 16)
		if ok && parseErr == nil && err == nil {
			ids = append(ids, uint32(id))
			_, _, err = n.finishDeletion(uint32(id))
		}
	}
	return ids, err
}

// finishDeletion removes what is left of a replica that was deleted, and returns its last term. For any other replica it
// does nothing. The directory is removed last, so a missing directory means that the deletion is complete.
func (n *Node) finishDeletion(id uint32) (lastTerm uint64, deleted bool, _ error) {
	path := deletedFile(n.cfg.Dir, id)
	dir := shardDir(n.cfg.Dir, id)
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return 0, false, nil
	} else if err != nil {
		return 0, false, err
	}
	if lastTerm, err = strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err != nil {
		return 0, false, fmt.Errorf("%s: %w", path, ErrCorrupt)
	}

	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return lastTerm, true, nil
	}

	err = n.runUntilFatal(func() error {
		return errors.Join(
			n.discardShard(id),
			n.store.DeleteMetadata(id),
			n.store.Flush())
	})
	if err == nil {
		err = errors.Join(os.RemoveAll(dir), durable.SyncDir(filepath.Dir(dir)))
	}
	return lastTerm, true, err
}

// restoreTerm gives the empty log of a re-created replica the last term of the deleted one, and removes the deletion's file.
func (s *Shard) restoreTerm(lastTerm uint64) error {
	if plantedForgottenVotes { // a deliberate bug for tests: see planted.go
		return os.Remove(deletedFile(s.node.cfg.Dir, s.id))
	}
	if err := s.logs.SetTerm(lastTerm); err != nil {
		return err
	}
	return errors.Join(os.Remove(deletedFile(s.node.cfg.Dir, s.id)), durable.SyncDir(s.node.cfg.Dir))
}
