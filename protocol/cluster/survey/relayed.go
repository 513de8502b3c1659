package survey

import (
	"cmp"
	"fmt"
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

// BadLinks describes each link because of which a node has responded only through another one.
func BadLinks(st *rpc.ClusterStatusResponse) (texts []string) {
	for _, relayed := range st.GetRelayed() {
		caller := relayed.GetCaller()
		far := relayed.GetStatus().GetNode()
		texts = append(texts, fmt.Sprintf("the link between the core nodes %s (%s) and %s (%s) is slow or cut: %s responds to %s, but not to %s in time",
			caller.GetId(), caller.GetRegion(), far.GetId(), far.GetRegion(), far.GetId(), relayed.GetVia().GetId(), caller.GetId()))
	}
	return texts
}
