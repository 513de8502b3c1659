// Package shards is a node's own view of the cluster: its replicas with the state machines that they drive, and the
// newest control state. It finds a room's shard, reads from it, and encodes log entries. It never calls another node.
package shards

import (
	"context"
	"sync"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// ControlID is the number of the shard that stores the cluster's own state.
const ControlID = 0

// A Set is the shards of this node. The replicas report to it while they are being opened, so it is made first, and
// gets them with Open. Before that, only the methods for the control state may be called.
type Set struct {
	*state

	self   *rpc.Node
	node   *replica.Node // set by Open
	opened chan struct{} // closed by Open

	controlMoved chan struct{} // capacity 1: control has applied an entry
	disconnects  disconnectSignal
	standings    standings
}

// NewSet returns the shards of the node self, without replicas yet.
func NewSet(self *rpc.Node) *Set {
	return &Set{
		state: newState(), self: self, opened: make(chan struct{}),
		controlMoved: make(chan struct{}, 1), disconnects: disconnectSignal{moved: make(chan struct{})},
	}
}

// Open adds the replicas, and reads the control state.
func (s *Set) Open(node *replica.Node) {
	s.node = node
	s.readControl()
	close(s.opened)
}

// Opened returns a channel that Open closes.
func (s *Set) Opened() <-chan struct{} { return s.opened }

// Self returns this node's record as it is configured. It is shared and never changed.
func (s *Set) Self() *rpc.Node { return s.self }

// All returns all open replicas, control first. Some may be empty: see Served.
func (s *Set) All() []*replica.Shard { return s.node.Shards() }

// Get returns the open replica of a shard, or nil.
func (s *Set) Get(id uint32) *replica.Shard { return s.node.Shard(id) }

// Control returns the control shard.
func (s *Set) Control() *replica.Shard { return s.Get(ControlID) }

// RoomShard is Get for a shard that stores rooms.
func (s *Set) RoomShard(id uint32) *replica.Shard {
	if id == ControlID {
		return nil
	}
	return s.Get(id)
}

// OfRoom returns the open replica of a room's shard, or nil.
func (s *Set) OfRoom(name string) *replica.Shard {
	id, ok := rpc.ShardOf(s.State(), name)
	if !ok {
		return nil
	}
	return s.RoomShard(id)
}

// Times returns the times of the shards for which this node knows the time.
func (s *Set) Times() (out []*rpc.ShardTime) {
	for _, shard := range s.All() {
		if ms, sure := shard.Time(); sure {
			out = append(out, &rpc.ShardTime{Shard: shard.ID(), TimeMs: ms})
		}
	}
	return out
}

// ViewControl calls f with the control state machine: see replica.Shard.View.
func (s *Set) ViewControl(f func(*control.Control)) {
	s.Control().View(func(m machine.Machine, _ machine.Reader) { f(m.(*control.Control)) })
}

// ControlMoved tells Follow that control has applied an entry or installed a snapshot. It never blocks.
func (s *Set) ControlMoved() {
	select {
	case s.controlMoved <- struct{}{}:
	default:
	}
}

// Follow keeps the control state up to date until ctx ends, and calls changed with each new one.
func (s *Set) Follow(ctx context.Context, changed func(*rpc.ControlState)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.controlMoved:
			if s.readControl() {
				changed(s.State())
			}
		}
	}
}

func (s *Set) readControl() (changed bool) {
	var next *rpc.ControlState
	var disconnects uint64
	s.ViewControl(func(c *control.Control) { next, disconnects = c.State(), c.LastDisconnect() })
	s.disconnects.reach(disconnects)
	return s.put(next)
}

// NextDisconnect returns a channel that is closed when control next disconnects a user.
func (s *Set) NextDisconnect() <-chan struct{} { return s.disconnects.next() }

// disconnectSignal wakes the attached edges' handlers when a user is disconnected.
type disconnectSignal struct {
	mu      sync.Mutex // guards the fields below
	version uint64
	moved   chan struct{} // closed at the next disconnect
}

// next returns a channel that is closed at the next disconnect.
func (d *disconnectSignal) next() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.moved
}

// reach stores the version of the newest disconnect.
func (d *disconnectSignal) reach(version uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if version != d.version {
		d.version = version
		close(d.moved)
		d.moved = make(chan struct{})
	}
}
