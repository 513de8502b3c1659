package headroom

import "github.com/barrage-im/barrage/protocol/rpc"

// SilentEdges returns the incarnations of the edges that still have a lease, but report to none of the core nodes that have
// responded. Silence proves something only if all those nodes and the edge are new enough to support the reports.
func SilentEdges(state *rpc.ControlState, responses []*rpc.NodeStatus) (silent []uint64) {
	if len(responses) == 0 {
		return nil
	}

	reporting := map[uint64]bool{}
	for _, node := range responses {
		if node.GetKnownProblems() == nil {
			return nil
		}
		for _, incarnation := range node.GetKnownProblems().GetReportingEdges() {
			reporting[incarnation] = true
		}
	}

	for _, e := range state.GetEdges() {
		if !reporting[e.GetIncarnation()] && rpc.EdgeLevel(e) >= rpc.LevelSettings {
			silent = append(silent, e.GetIncarnation())
		}
	}
	return silent
}

// FromStatus is New for a caller that has asked the core nodes for their status.
func FromStatus(state *rpc.ControlState, responses []*rpc.NodeStatus) *Table {
	return New(state, SilentEdges(state, responses)...)
}
