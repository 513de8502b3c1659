package survey

import (
	"cmp"
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// WithRelayed returns a copy of a status in which a node also counts as reachable if it has responded through another one.
//
// Use it only to describe the cluster. Whoever decides whether a node may stop needs the original, because two nodes with a
// bad link between them cannot form a quorum.
func WithRelayed(st *rpc.ClusterStatusResponse) *rpc.ClusterStatusResponse {
	nodes := slices.Clone(st.GetNodes())
	for _, relayed := range st.GetRelayed() {
		nodes = append(nodes, relayed.GetStatus())
	}
	SortNodes(nodes)

	unreachable := slices.DeleteFunc(slices.Clone(st.GetUnreachable()), func(id string) bool { return Node(nodes, id) != nil })
	return &rpc.ClusterStatusResponse{State: st.GetState(), Nodes: nodes, Unreachable: unreachable}
}

// SortNodes sorts the responses of nodes by id.
func SortNodes(nodes []*rpc.NodeStatus) {
	slices.SortFunc(nodes, func(a, b *rpc.NodeStatus) int { return cmp.Compare(a.GetNode().GetId(), b.GetNode().GetId()) })
}
