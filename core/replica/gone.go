package replica

import (
	"fmt"
	"os"
	"time"
)

// flushTimeout bounds the wait for the state store when the node closes. It is enough to write several memtables
// to a slow disk.
const flushTimeout = 20 * time.Second

// closeStore writes the state to disk. If the disk is full or gone, the store would retry for ever, so closeStore
// abandons it. Nothing is lost, because the log still has the entries.
func (n *Node) closeStore() error {
	done := make(chan error, 1)
	n.writing.Go(func() {
		for _, s := range n.Shards() {
			_ = s.storeApplied() // its error was reported as fatal
		}
		done <- n.store.Close()
	})
	patience := time.NewTimer(flushTimeout)
	defer patience.Stop()
	select {
	case err := <-done:
		return err
	case <-patience.C:
		return fmt.Errorf("state store: %w: writing it to disk takes longer than %s: check the disk", errAbandoned, flushTimeout)
	case <-n.dead:
	}
	select {
	case err := <-done:
		return err
	case <-time.After(closeTimeout):
		return fmt.Errorf("state store: %w: %w", errAbandoned, n.fatalErr())
	}
}

// gone returns an error if the data directory is no longer the one that was opened: it was removed, or its volume was
// unmounted. Open files can still be written then, but the data is lost.
func (d *diskGuard) gone() error {
	dir := d.node.cfg.Dir
	now, err := os.Stat(dir)
	switch {
	case os.IsNotExist(err):
		return fmt.Errorf("the data directory %s is gone: mount its volume again, or remove this node with barrage core remove", dir)
	case err == nil && d.opened != nil && !os.SameFile(d.opened, now):
		return fmt.Errorf("the data directory %s has been replaced since this node was started: mount its volume again", dir)
	}
	return nil // other errors do not mean that the directory is gone
}
