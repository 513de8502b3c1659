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

// An Answer is what a seed has told a node without data. One of State, Empty and Err is set.
type Answer struct {
	Address string
	State   *rpc.ControlState // of the cluster that the seed belongs to
	Empty   *rpc.NodeStatus   // the seed has no data either
	Err     error             // nothing is known about the seed
}

// Search asks all seeds at the same time to which cluster they belong.
func Search(ctx context.Context, seeds []string, creds *pki.Credentials, dial dialer.Dial) []Answer {
	ctx, cancel := context.WithTimeout(ctx, call.HandshakeTimeout)
	defer cancel()
	answers := make([]Answer, len(seeds))
	grace := time.AfterFunc(call.HandshakeTimeout, cancel)
	defer grace.Stop()
	found := sync.OnceFunc(func() { grace.Reset(searchGrace) })
	var wg sync.WaitGroup
	for i, address := range seeds {
		wg.Go(func() {
			if answers[i] = askSeed(ctx, address, creds, dial); answers[i].State != nil {
				found()
			}
		})
	}
	wg.Wait()
	return answers
}

func askSeed(ctx context.Context, address string, creds *pki.Credentials, dial dialer.Dial) Answer {
	conn, err := peers.Dial(address, creds, dial, peers.Naming(clusterid.None))
	if err != nil {
		return Answer{Address: address, Err: err}
	}
	defer func() { _ = conn.Close() }()
	res, err := rpc.NewOperatorClient(conn).ClusterStatus(ctx, &rpc.StatusRequest{})
	switch {
	case err != nil:
		return Answer{Address: address, Err: fmt.Errorf("%s does not answer (%s)", address, rpc.Detail(err))}
	case res.GetState().GetCluster() != "":
		return Answer{Address: address, State: res.GetState()}
	case len(res.GetNodes()) == 1 && res.GetNodes()[0].GetEmpty():
		return Answer{Address: address, Empty: res.GetNodes()[0]}
	}
	return Answer{Address: address, Err: fmt.Errorf("%s belongs to a cluster, but does not have its state yet", address)}
}
