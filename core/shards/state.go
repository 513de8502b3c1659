package shards

import (
	"sync"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// state keeps the newest control state. The value is shared and never changed.
type state struct {
	mu           sync.Mutex // guards the fields below
	current      *rpc.ControlState
	reachedLevel uint32        // the level that all shards have reached on this node
	changed      chan struct{} // closed at the next change

	brief      *EdgeState // built when an edge requests it
	briefStale bool
}

func newState() *state {
	return &state{current: &rpc.ControlState{}, changed: make(chan struct{}), brief: &EdgeState{State: &rpc.ControlState{}}}
}

// State returns the newest control state that this node has applied.
func (s *state) State() *rpc.ControlState {
	current, _ := s.Watch()
	return current
}

// Watch returns the state and a channel that is closed when there is a newer one.
func (s *state) Watch() (*rpc.ControlState, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current, s.changed
}

// SetLevelReached stores the level that all shards have reached. Edges may use it only then.
func (s *state) SetLevelReached(level uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if level != s.reachedLevel {
		s.reachedLevel = level
		s.renew()
	}
}

// renew wakes all goroutines that wait for a newer state. mu is held.
func (s *state) renew() {
	s.briefStale = true
	close(s.changed)
	s.changed = make(chan struct{})
}

// put stores a state, if it is newer than the current one.
func (s *state) put(next *rpc.ControlState) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if next.GetVersion() <= s.current.GetVersion() {
		return false
	}
	s.current = next
	s.renew()
	return true
}

// NodeOf returns a node's record, or nil if the node is unknown or removed.
func NodeOf(state *rpc.ControlState, id string) *rpc.Node {
	for _, n := range state.GetNodes() {
		if n.GetId() == id && !n.GetRemoved() {
			return n
		}
	}
	return nil
}

// BaseName is the name that a node's certificate must have. A node's ID is that name, or the name followed by a dot
// and a number. A node that has lost its data directory gets the next number, because its earlier votes are lost too.
func BaseName(id string) string { return rpc.NodeName(id) }
