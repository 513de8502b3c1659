package members

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// searchGrace is how long Search waits for the other seeds after one has named a cluster. They may name another one.
const searchGrace = call.StatusTimeout + time.Second

// A SeedResponse is what a seed has told a node without data. One of State, Empty and Err is set.
type SeedResponse struct {
	Address string
	State   *rpc.ControlState // of the cluster that the seed belongs to
	Empty   *rpc.NodeStatus   // the seed has no data either
	Err     error             // nothing is known about the seed
}

// Search asks all seeds at the same time to which cluster they belong.
func Search(ctx context.Context, seeds []string, creds *pki.Credentials, dial dialer.Dial) []SeedResponse {
	ctx, cancel := context.WithTimeout(ctx, call.HandshakeTimeout)
	defer cancel()

	responses := make([]SeedResponse, len(seeds))

	// The timer starts with the full timeout. The first seed that names a cluster resets it to searchGrace.
	grace := time.AfterFunc(call.HandshakeTimeout, cancel)
	defer grace.Stop()
	startGrace := sync.OnceFunc(func() { grace.Reset(searchGrace) })

	var wg sync.WaitGroup
	for i, address := range seeds {
		wg.Go(func() {
			responses[i] = querySeed(ctx, address, creds, dial)
			if responses[i].State != nil {
				startGrace()
			}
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
		return SeedResponse{Address: address, State: res.GetState()}
	case len(res.GetNodes()) == 1 && res.GetNodes()[0].GetEmpty():
		return SeedResponse{Address: address, Empty: res.GetNodes()[0]}
	}
	return SeedResponse{Address: address, Err: fmt.Errorf("%s belongs to a cluster, but does not have its state yet", address)}
}
