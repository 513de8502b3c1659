package members

import (
	"context"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// successorInterval is the time between two searches for a cluster that has replaced this one.
const successorInterval = 2 * time.Second

// WatchForSuccessor makes a learner dial the other members while control has no leader, until ctx ends. The dial stops
// this node if a restore has replaced its cluster. A voter finds that out in its elections, but a learner starts none.
func (m *Manager) WatchForSuccessor(ctx context.Context) {
	ticker := time.NewTicker(successorInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}

		control := m.shards.Control()
		if _, _, hasLeader := control.Leader(); hasLeader {
			continue
		}

		self := m.shards.Self().GetId()
		isVoter := slices.ContainsFunc(control.Peers(), func(p replica.Peer) bool { return p.ID == self && p.Voter })
		if !isVoter {
			m.dialMembers(ctx)
		}
	}
}

// dialMembers leaves out the seeds, because a restored copy elsewhere must not stop the cluster that it came from.
func (m *Manager) dialMembers(ctx context.Context) {
	for _, node := range rpc.Holders(m.shards.State(), shards.ControlID) {
		if node.GetId() == m.shards.Self().GetId() {
			continue
		}

		conn, err := m.cfg.DialRaft(ctx, node.GetAddress())
		if err == nil {
			_ = conn.Close()
		}
	}
}
