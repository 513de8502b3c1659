package members

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// TransferLeader transfers a shard's leadership. A node that does not lead the shard forwards the request.
func (m *Manager) TransferLeader(ctx context.Context, req *rpc.TransferLeaderRequest) (*rpc.ControlResult, error) {
	shard := m.shards.Get(req.GetShard())
	if shard == nil && rpc.PlacementOf(m.shards.State(), req.GetShard()) == nil {
		return call.Refusal(protocol.NotFound, "there is no shard with this number"), nil
	}

	id, address, ok := m.cfg.Leader(req.GetShard())
	if ok && id == req.GetNode() {
		return call.Refusal(protocol.BadArgument, fmt.Sprintf("%s already leads shard %d", id, req.GetShard())), nil
	}

	if shard != nil && shard.IsLeader() {
		ctx, cancel := context.WithTimeout(ctx, memberTimeout)
		defer cancel()
		if err := shard.Transfer(ctx, req.GetNode()); err != nil {
			return call.Refusal(protocol.Unavailable, err.Error()), nil
		}
		m.log.Info("leadership transferred", "shard", req.GetShard(), "to", req.GetNode(), "actor", call.Actor(ctx))
		return &rpc.ControlResult{}, nil
	}

	if !ok || id == m.shards.Self().GetId() || call.Forwarded(ctx) {
		return call.Refusal(protocol.NoLeader, "the shard has no leader at the moment; try again"), nil
	}
	return m.forwardTransfer(ctx, id, address, req)
}

// forwardTransfer sends a request to the shard's leader. The operator may want to move that leader because it cannot be reached. So
// if it is replaced meanwhile, the request goes to its successor.
func (m *Manager) forwardTransfer(ctx context.Context, leader, address string, req *rpc.TransferLeaderRequest) (*rpc.ControlResult, error) {
	conn, err := m.peers.Conn(address)
	if err != nil {
		return call.Refusal(protocol.Unavailable, err.Error()), nil
	}

	// Respond before the caller gives up, who would otherwise blame this node.
	deadline, _ := ctx.Deadline() // every call has one
	callCtx, cancel := context.WithTimeout(ctx, time.Until(deadline)*9/10)
	defer cancel()

	var successor string
	var watcher sync.WaitGroup
	watcher.Go(func() {
		successor = m.awaitSuccessor(callCtx, req.GetShard(), leader)
		cancel()
	})
	result, err := rpc.NewOperatorClient(conn).TransferLeader(call.Forwarding(callCtx, call.Actor(ctx)), req)

	// Only silence is worth waiting for a successor. The leader's own error must reach the operator.
	code := status.Code(err)
	responded := code != codes.Unavailable && code != codes.DeadlineExceeded && code != codes.Canceled
	if responded {
		cancel()
	}
	watcher.Wait()

	switch {
	case responded:
		return result, err
	case successor == "":
		return call.Refusal(protocol.Unavailable, fmt.Sprintf("core node %s gets no response from %s, which leads shard %d; ask another node with --server",
			m.shards.Self().GetId(), leader, req.GetShard())), nil
	case req.GetNode() == "" || req.GetNode() == successor:
		return &rpc.ControlResult{}, nil
	}
	return m.TransferLeader(ctx, req)
}

// awaitSuccessor returns the node that has replaced a shard's leader, or "" when ctx ends.
func (m *Manager) awaitSuccessor(ctx context.Context, shard uint32, leader string) string {
	check := time.NewTicker(transferBackoff)
	defer check.Stop()
	for {
		select {
		case <-ctx.Done():
			return ""
		case <-check.C:
		}

		if id, _, known := m.cfg.Leader(shard); known && id != leader {
			return id
		}
	}
}

// StepDown transfers the leadership of this node's shards, as far as that is possible within the timeout. Then an
// orderly shutdown causes no election. A transfer fails if the next leader cannot persist its vote within an election
// timeout. That happens when many shards are transferred at once, so StepDown retries.
func (m *Manager) StepDown(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var wg sync.WaitGroup
	for _, shard := range m.shards.All() {
		if !shard.IsLeader() || len(shard.Peers()) < 2 {
			continue
		}
		wg.Go(func() {
			for shard.IsLeader() {
				err := shard.Transfer(ctx, "")
				if err == nil {
					return
				}
				select {
				case <-ctx.Done():
					m.log.Warn("could not transfer leadership", "shard", shard.ID(), "error", err)
					return
				case <-time.After(transferBackoff):
				}
			}
		})
	}
	wg.Wait()
}
