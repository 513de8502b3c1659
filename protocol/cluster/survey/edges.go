package survey

import (
	"cmp"
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// WithWorkingEdges returns a state that also lists the edges that these nodes serve. Only control's leader renews leases, so
// a missing lease may mean that the leader cannot be reached, and not that the edge is gone.
func WithWorkingEdges(state *rpc.ControlState, nodes []*rpc.NodeStatus) *rpc.ControlState {
	var edges []*rpc.Edge
	for _, node := range nodes {
		edges = append(edges, node.GetWorkingEdges()...)
	}
	return WithEdges(state, edges...)
}

// HasActiveEdge reports whether an edge in an active region accepts clients. If none does, those in the other regions do.
func HasActiveEdge(state *rpc.ControlState) bool {
	return slices.ContainsFunc(state.GetEdges(), func(edge *rpc.Edge) bool {
		return !edge.GetDraining() && rpc.InActiveRegion(state, edge.GetRegion())
	})
}

// WithEdges returns a state that lists these edges too. An edge that has a lease keeps its record. state is not changed.
func WithEdges(state *rpc.ControlState, edges ...*rpc.Edge) *rpc.ControlState {
	if state == nil || len(edges) == 0 {
		return state
	}

	// The sort is stable, so that the record from the state is the first of each edge.
	all := slices.Concat(state.GetEdges(), edges)
	slices.SortStableFunc(all, func(a, b *rpc.Edge) int { return cmp.Compare(a.GetIncarnation(), b.GetIncarnation()) })

	state = rpc.ShallowState(state)
	state.Edges = slices.CompactFunc(all, func(a, b *rpc.Edge) bool { return a.GetIncarnation() == b.GetIncarnation() })
	return state
}
