package members

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// searchGrace is how long a seed may take to respond, if a node that it calls does not.
const searchGrace = call.StatusTimeout + time.Second

// A SeedResponse is what a seed has told a node that asks about its cluster. One of State, Empty and Err is set.
type SeedResponse struct {
	Address string
	State   *rpc.ControlState // of the cluster that the seed belongs to
	Running []*rpc.NodeStatus // with State: the nodes that have responded to the seed, which includes itself
	Empty   *rpc.NodeStatus   // the seed has no data
	Err     error             // nothing is known about the seed
}

// hasLeader reports whether the seed belongs to a cluster, and reaches a leader of its control shard.
func (r SeedResponse) hasLeader(cluster string) bool {
	leadsControl := func(node *rpc.NodeStatus) bool {
		return slices.ContainsFunc(node.GetShards(), func(shard *rpc.ShardStatus) bool {
			return shard.GetShard() == shards.ControlID && shard.GetLeader() == node.GetNode().GetId()
		})
	}
	return r.State.GetCluster() == cluster && slices.ContainsFunc(r.Running, leadsControl)
}

// Responses has the response of each seed.
type Responses []SeedResponse

// HaveLeader reports whether any seed reaches a leader of a cluster's control shard.
func (all Responses) HaveLeader(cluster string) bool {
	return slices.ContainsFunc(all, func(r SeedResponse) bool { return r.hasLeader(cluster) })
}

// CouldElect reports whether a seed reaches enough voters of a cluster's control shard to elect a leader with the node self.
func (all Responses) CouldElect(cluster, self string) bool {
	seed := all.Newest(cluster)
	for _, shard := range rpc.AllShards(seed.State, seed.Running) {
		if shard.GetShard() != shards.ControlID {
			continue
		}

		isAbsent := func(id string) bool { return id != self && survey.Node(seed.Running, id) == nil }
		present := slices.DeleteFunc(slices.Clone(shard.GetVoters()), isAbsent)
		return len(present) > len(shard.GetVoters())/2
	}
	return false
}

// Newest returns the response with the newest state of a cluster. It has no State if no seed belongs to that cluster.
func (all Responses) Newest(cluster string) (newest SeedResponse) {
	for _, r := range all {
		if r.State.GetCluster() == cluster && r.State.GetVersion() >= newest.State.GetVersion() {
			newest = r
		}
	}
	return newest
}

// Search asks all seeds at the same time to which cluster they belong. It is for a node without data.
func Search(ctx context.Context, seeds []string, creds *pki.Credentials, dial dialer.Dial) Responses {
	ctx, cancel := context.WithTimeout(ctx, call.HandshakeTimeout)
	defer cancel()

	// The timer starts with the full timeout. The first seed that names a cluster resets it to searchGrace, because the others
	// may name another one.
	grace := time.AfterFunc(call.HandshakeTimeout, cancel)
	defer grace.Stop()
	startGrace := sync.OnceFunc(func() { grace.Reset(searchGrace) })

	return querySeeds(ctx, seeds, creds, dial, func(r SeedResponse) {
		if r.State != nil {
			startGrace()
		}
	})
}

// Ask is Search for a member of a cluster. A start waits for it, so it returns as soon as a peer has a leader.
func Ask(ctx context.Context, peers []string, cluster string, creds *pki.Credentials, dial dialer.Dial) Responses {
	ctx, cancel := context.WithTimeout(ctx, searchGrace)
	defer cancel()

	return querySeeds(ctx, peers, creds, dial, func(r SeedResponse) {
		if r.hasLeader(cluster) {
			cancel()
		}
	})
}

// querySeeds asks all seeds at the same time. It calls responded from several goroutines.
func querySeeds(ctx context.Context, seeds []string, creds *pki.Credentials, dial dialer.Dial, responded func(SeedResponse)) Responses {
	responses := make(Responses, len(seeds))
	var wg sync.WaitGroup
	for i, address := range seeds {
		wg.Go(func() {
			responses[i] = querySeed(ctx, address, creds, dial)
			responded(responses[i])
		})
	}
	wg.Wait()
	return responses
}

func querySeed(ctx context.Context, address string, creds *pki.Credentials, dial dialer.Dial) SeedResponse {
	conn, err := peers.Dial(address, creds, dial, peers.Naming(clusterid.None))
	if err != nil {
		return SeedResponse{Address: address, Err: err}
	}
	defer func() { _ = conn.Close() }()

	res, err := rpc.NewOperatorClient(conn).ClusterStatus(ctx, &rpc.StatusRequest{})
	switch {
	case err != nil:
		return SeedResponse{Address: address, Err: fmt.Errorf("%s does not answer (%s)", address, rpc.Detail(err))}
	case res.GetState().GetCluster() != "":
		running := res.GetNodes()
		for _, relayed := range res.GetRelayed() {
			running = append(running, relayed.GetStatus())
		}
		return SeedResponse{Address: address, State: res.GetState(), Running: running}
	case len(res.GetNodes()) == 1 && res.GetNodes()[0].GetEmpty():
		return SeedResponse{Address: address, Empty: res.GetNodes()[0]}
	}
	return SeedResponse{Address: address, Err: fmt.Errorf("%s belongs to a cluster, but does not have its state yet", address)}
}
