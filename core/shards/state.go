package shards

import (
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// state holds the newest control state. The value is shared and never changed.
type state struct {
	mu      sync.Mutex // guards the fields below
	current *rpc.ControlState
	brief   *rpc.ControlState // current in the form for edges; nil: not built yet
	reached uint32            // the level that all shards have reached on this node
	changed chan struct{}     // closed at the next change
}

func newState() *state {
	return &state{current: &rpc.ControlState{}, changed: make(chan struct{})}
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

// ForEdges is Watch without the edges' filter reports and the webhooks. Those are for operators and federation processes.
// Otherwise every edge would receive the reports of all others, and the webhooks' addresses.
func (s *state) ForEdges() (*rpc.ControlState, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.brief == nil {
		s.brief = &rpc.ControlState{}
		s.current.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
			s.brief.ProtoReflect().Set(field, value) // shared, because it is never changed
			return true
		})
		s.brief.Webhooks = nil
		s.brief.Level = min(s.brief.GetLevel(), s.reached)
		s.brief.Edges = make([]*rpc.Edge, 0, len(s.current.GetEdges()))
		for _, e := range s.current.GetEdges() {
			s.brief.Edges = append(s.brief.Edges, &rpc.Edge{
				Incarnation: e.GetIncarnation(), Name: e.GetName(), Region: e.GetRegion(), Endpoints: e.GetEndpoints(),
				TtlMs: e.GetTtlMs(), Draining: e.GetDraining(), Sessions: e.GetSessions(),
			})
		}
	}
	return s.brief, s.changed
}

// SetLevelReached stores the level that all shards have reached. Edges may use it only then.
func (s *state) SetLevelReached(level uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if level != s.reached {
		s.reached = level
		s.renew()
	}
}

// renew wakes all goroutines that wait for a newer state. mu is held.
func (s *state) renew() {
	s.brief = nil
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
func BaseName(id string) string {
	if i := strings.LastIndexByte(id, '.'); i > 0 && i+1 < len(id) && strings.Trim(id[i+1:], "0123456789") == "" {
		return id[:i]
	}
	return id
}
