package peers

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// relayAfter is how long a node may take to respond before other nodes are asked for its status. The rest of
// call.StatusTimeout is enough for two round trips between continents.
const relayAfter = call.StatusTimeout / 2

// StatusesWithRelays is Statuses, with the same time limit. It also fetches the status of the unreachable nodes through the
// others, so that a bad link hides neither a node nor its edges.
func (p *Pool) StatusesWithRelays(ctx context.Context) (nodes []*rpc.NodeStatus, unreachable []string, relayed []*rpc.RelayedStatus) {
	ctx, cancel := context.WithTimeout(ctx, call.StatusTimeout)
	defer cancel()

	var responded sync.Map // has the ids of the nodes as keys
	done := make(chan struct{})
	go func() {
		defer close(done)
		nodes, unreachable = CallOthers(ctx, p, func(ctx context.Context, peer rpc.PeerClient) (*rpc.NodeStatus, error) {
			status, err := peer.Status(ctx, &rpc.StatusRequest{})
			if err == nil {
				responded.Store(status.GetNode().GetId(), true)
			}
			return status, err
		})
		if len(unreachable) == 0 {
			cancel() // the relays are not needed any more
		}
	}()

	select {
	case <-done:
	case <-time.After(relayAfter):
	}

	// The nodes of a region share their links, so one relay in each region is enough.
	var missing []*rpc.Node
	relays := map[string]*rpc.Node{}
	for _, n := range p.others() {
		if _, ok := responded.Load(n.GetId()); ok {
			relays[n.GetRegion()] = n
		} else {
			missing = append(missing, n)
		}
	}
	fetched := p.relayStatuses(ctx, missing, slices.Collect(maps.Values(relays)))

	<-done
	var stillUnreachable []string
	for _, id := range unreachable {
		status, ok := fetched[id]
		if ok && status.GetVia() == nil {
			nodes = append(nodes, status.GetStatus())
			continue
		}

		stillUnreachable = append(stillUnreachable, id)
		if ok {
			relayed = append(relayed, status)
		}
	}
	return nodes, stillUnreachable, relayed
}

// relayStatuses asks each relay for the status of each node, all at the same time. It returns the statuses by node id.
// A status has no Via if the node has turned out to respond directly too.
func (p *Pool) relayStatuses(ctx context.Context, nodes, relays []*rpc.Node) map[string]*rpc.RelayedStatus {
	fetched := map[string]*rpc.RelayedStatus{}
	var mu sync.Mutex // guards fetched
	var wg sync.WaitGroup
	for _, relay := range relays {
		conn, err := p.Conn(relay.GetAddress())
		if err != nil {
			continue
		}

		for _, node := range nodes {
			wg.Go(func() {
				id := node.GetId()
				status, err := rpc.NewPeerClient(conn).RelayStatus(ctx, &rpc.RelayStatusRequest{Node: id})
				if err != nil || status.GetNode().GetId() != id {
					return // the node is down, another one has its address, or the relay runs an older version
				}

				result := &rpc.RelayedStatus{Status: status}
				if !p.respondsNow(ctx, node) {
					result.Caller = p.shards.Self()
					result.Via = relay
				}

				mu.Lock()
				defer mu.Unlock()
				fetched[id] = result
			})
		}
	}

	wg.Wait()
	return fetched
}

// respondsNow calls a node without the backoff of its connection. If the node has just restarted, calls fail until that backoff
// ends, although the link is sound.
func (p *Pool) respondsNow(ctx context.Context, node *rpc.Node) bool {
	conn, err := p.Conn(node.GetAddress())
	if err != nil {
		return false
	}

	conn.ResetConnectBackoff()
	status, err := rpc.NewPeerClient(conn).Status(ctx, &rpc.StatusRequest{}, grpc.WaitForReady(true))
	return err == nil && status.GetNode().GetId() == node.GetId()
}
