package layout

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Peer is the part of rpc.PeerServer that a Coordinator calls.
type Peer interface {
	PrepareSplit(context.Context, *rpc.Cut) (*rpc.StepResult, error)
	DecideCut(context.Context, *rpc.CutShard) (*rpc.Result, error)
	MoveReplicas(context.Context, *rpc.Replicas) (*rpc.StepResult, error)
	CleanUp(context.Context, *rpc.CleanUpRequest) (*rpc.StepResult, error)
}

type remote struct{ to rpc.PeerClient }

func (r remote) PrepareSplit(ctx context.Context, in *rpc.Cut) (*rpc.StepResult, error) {
	return r.to.PrepareSplit(ctx, in)
}

func (r remote) DecideCut(ctx context.Context, in *rpc.CutShard) (*rpc.Result, error) {
	return r.to.DecideCut(ctx, in)
}

func (r remote) MoveReplicas(ctx context.Context, in *rpc.Replicas) (*rpc.StepResult, error) {
	return r.to.MoveReplicas(ctx, in)
}

func (r remote) CleanUp(ctx context.Context, in *rpc.CleanUpRequest) (*rpc.StepResult, error) {
	return r.to.CleanUp(ctx, in)
}

// callEach calls request for all nodes at the same time, and returns their errors.
func (c *Coordinator) callEach(ctx context.Context, nodes []*rpc.Node, request func(ctx context.Context, i int, p Peer) error) []error {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()

	errs := make([]error, len(nodes))
	var calls sync.WaitGroup
	for i, n := range nodes {
		calls.Go(func() {
			if n.GetId() == c.shards.Self().GetId() { // behind a load balancer, a node may not reach its own address
				errs[i] = request(ctx, i, c.self)
			} else if conn, err := c.pool.Conn(n.GetAddress()); err != nil {
				errs[i] = err
			} else {
				errs[i] = request(ctx, i, remote{rpc.NewPeerClient(conn)})
			}
		})
	}
	calls.Wait()
	return errs
}

// callAll asks all nodes to do a step. done has the IDs of those that have finished it. pending says what one of the
// others is waiting for, and is nil if all have finished.
func (c *Coordinator) callAll(ctx context.Context, nodes []*rpc.Node, request func(context.Context, Peer) (*rpc.StepResult, error)) (done []string, pending *note) {
	results := make([]*rpc.StepResult, len(nodes))
	errs := c.callEach(ctx, nodes, func(ctx context.Context, i int, p Peer) (err error) {
		results[i], err = request(ctx, p)
		return err
	})

	for i, res := range results {
		switch id := nodes[i].GetId(); {
		case errs[i] != nil:
			pending = failed(fmt.Errorf("%s does not answer: start it, or remove it with barrage core remove", id))
			c.log.Debug("a node has not answered a step of the placements", "node", id, "error", errs[i])
		case res.GetWaiting() == "":
			done = append(done, id)
		case pending == nil || res.GetBlocked():
			pending = waiting(res)
			pending.text = id + ": " + pending.text
		}
	}
	return done, pending
}

var errNotLeader = status.Error(codes.FailedPrecondition, "this node does not lead the shard")

// callLeader makes a call that only a shard's leader serves. It queries all replicas, so it need not know the leader.
func callLeader[T any](ctx context.Context, c *Coordinator, state *rpc.ControlState, shard uint32, request func(context.Context, Peer) (*T, error)) (response *T, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var first sync.Once
	nodes := rpc.Holders(state, shard)
	errs := c.callEach(ctx, nodes, followElection(len(nodes), func(ctx context.Context, p Peer) error {
		res, err := request(ctx, p)
		if err == nil {
			first.Do(func() { response = res })
			cancel()
		}
		return err
	}))

	if response == nil {
		c.log.Debug("no leader has answered a step of the placements", "shard", shard, "error", errors.Join(errs...))
		return nil, fmt.Errorf("shard %d has no leader that answers: see barrage core status", shard)
	}
	return response, nil
}

// electionPoll is the longest time between two requests to a follower that may become the leader.
const electionPoll = 250 * time.Millisecond

// followElection wraps a request for callEach, so that followers are asked again as long as some node has not responded.
// The silent node may be a leader that was partitioned, and a follower may be elected in its place. Without the
// retries, rooms in the middle of a reassignment would wait for the call's timeout.
func followElection(nodeCount int, request func(context.Context, Peer) error) func(context.Context, int, Peer) error {
	var inFlight atomic.Int64
	inFlight.Store(int64(nodeCount))
	return func(ctx context.Context, _ int, p Peer) error {
		for backoff := minBackoff; ; backoff = min(2*backoff, electionPoll) {
			err := request(ctx, p)
			inFlight.Add(-1)
			if status.Code(err) != status.Code(errNotLeader) || !sleep(ctx, backoff, nil) || inFlight.Load() == 0 {
				return err
			}
			inFlight.Add(1)
		}
	}
}
