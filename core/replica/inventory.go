package replica

import (
	"slices"
	"sync"
)

// An inventory lists the shards of which a node has a replica, whether that is open or not. A shard is listed from the
// moment at which a split has stored it, or it is opened, until its deletion is complete.
type inventory struct {
	mu      sync.Mutex    // guards the fields below
	ids     []uint32      // sorted; replaced, never changed
	changed chan struct{} // closed at the next addition; nil until somebody waits for one
}

// Inventory returns the sorted numbers of the shards of which this node has a replica. Unlike Shards, it includes those
// that are closed, and those that a split has stored but not opened yet. The list is shared and never changed. The channel
// is closed when a replica is next stored or opened.
func (n *Node) Inventory() ([]uint32, <-chan struct{}) {
	inv := &n.inventory
	inv.mu.Lock()
	defer inv.mu.Unlock()

	if inv.changed == nil {
		inv.changed = make(chan struct{})
	}
	return inv.ids, inv.changed
}

func (inv *inventory) add(id uint32) {
	inv.mu.Lock()
	defer inv.mu.Unlock()

	if i, listed := slices.BinarySearch(inv.ids, id); !listed {
		inv.ids = slices.Insert(slices.Clone(inv.ids), i, id)
	}
	if inv.changed != nil {
		close(inv.changed)
		inv.changed = nil
	}
}

func (inv *inventory) remove(id uint32) {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	inv.ids = slices.DeleteFunc(slices.Clone(inv.ids), func(listed uint32) bool { return listed == id })
}
