package shards

import (
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxChanges and maxChangeBytes bound the changes of the state that are kept for edges. An edge that has missed more
// gets the whole state.
const (
	maxChanges     = 256
	maxChangeBytes = 1 << 20
)

// An EdgeState is the control state in the form for edges. It is shared and never changed.
type EdgeState struct {
	State *rpc.ControlState

	number  uint64   // counts the changes since the node started
	changes [][]byte // the newest ones, each an encoded rpc.StateChange; the last one has led to State
}

// Since returns the changes from an older state of the same node to e. It returns false if they are no longer kept.
func (e *EdgeState) Since(older *EdgeState) ([][]byte, bool) {
	n := e.number - older.number
	if n > uint64(len(e.changes)) {
		return nil, false
	}
	return e.changes[len(e.changes)-int(n):], true
}

// ForEdges returns the control state for edges, and a channel that is closed when there is a newer one. It leaves out what
// only operators and federation processes need: the webhooks, the layout, and the edges' filter reports and numbers of sessions.
func (s *state) ForEdges() (*EdgeState, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.briefStale {
		s.brief = s.brief.next(briefState(s.current, s.reachedLevel))
		s.briefStale = false
	}
	return s.brief, s.changed
}

func briefState(state *rpc.ControlState, reachedLevel uint32) *rpc.ControlState {
	brief := rpc.ShallowState(state)
	brief.Webhooks = nil
	brief.Layout = nil
	brief.Machines = nil
	// Edges may use a level only when all shards have reached it.
	brief.Level = min(brief.GetLevel(), reachedLevel)

	brief.Edges = make([]*rpc.Edge, 0, len(state.GetEdges()))
	for _, e := range state.GetEdges() {
		brief.Edges = append(brief.Edges, &rpc.Edge{
			Incarnation: e.GetIncarnation(), Name: e.GetName(), Region: e.GetRegion(), Endpoints: e.GetEndpoints(),
			TtlMs: e.GetTtlMs(), Draining: e.GetDraining(),
		})
	}
	return brief
}

// next returns the successor of e.
func (e *EdgeState) next(state *rpc.ControlState) *EdgeState {
	change := rpc.DiffStates(e.State, state)
	if change == nil {
		return &EdgeState{State: state, number: e.number, changes: e.changes}
	}

	changes := append(slices.Clone(e.changes), encode(change))
	size := 0
	for _, c := range changes {
		size += len(c)
	}

	drop := 0
	for ; len(changes)-drop > maxChanges || size > maxChangeBytes; drop++ {
		size -= len(changes[drop])
	}
	return &EdgeState{State: state, number: e.number + 1, changes: slices.Delete(changes, 0, drop)}
}
