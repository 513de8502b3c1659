package members

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// TransferLeader transfers a shard's leadership. A node that does not lead the shard forwards the request once.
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
	conn, err := m.peers.Conn(address)
	if err != nil {
		return call.Refusal(protocol.Unavailable, err.Error()), nil
	}
	return rpc.NewOperatorClient(conn).TransferLeader(call.Forwarding(ctx, call.Actor(ctx)), req)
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
