package cluster

import (
	"context"
	"slices"
	"sync"

	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// preferSource returns the status whose cluster a process should use. A process stays with its first cluster, so if that is a
// rehearsal, the cluster that it was restored from comes first. Should the copy replace that cluster later, the process follows.
//
// The rehearsal's own processes have no node of the source in their configuration, and get the status that was passed in.
func (n *Nodes) preferSource(ctx context.Context, first *rpc.ClusterStatusResponse) *rpc.ClusterStatusResponse {
	protectsSource := func(node *rpc.NodeStatus) bool { return len(node.GetRestoredOver()) > 0 }
	if n.pin.ID() != clusterid.None || !slices.ContainsFunc(first.GetNodes(), protectsSource) {
		return first
	}

	conns := *n.conns.Load()
	responses := make([]*rpc.ClusterStatusResponse, len(conns))
	var calls sync.WaitGroup
	for i, conn := range conns {
		calls.Go(func() {
			response := &rpc.ClusterStatusResponse{}
			if _, err := n.invokeOn(ctx, conn, rpc.Operator_ClusterStatus_FullMethodName, &rpc.StatusRequest{}, response, nil); err == nil {
				responses[i] = response
			}
		})
	}
	calls.Wait()

	for i, response := range responses {
		if slices.Contains(first.GetState().GetRenewedFrom(), response.GetState().GetCluster()) {
			n.current.Store(int32(i))
			return response
		}
	}
	return first
}
