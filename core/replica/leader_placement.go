package replica

import (
	"context"
	"time"
)

// placeLeader is the goroutine that transfers the leadership of the shard when another voter has a higher leader
// priority than this node.
func (s *Shard) placeLeader(ctx context.Context) {
	if s.node.cfg.LeaderPriority == nil {
		return
	}

	check := time.NewTicker(settleBeats * s.node.cfg.Heartbeat)
	defer check.Stop()

	// A failed transfer stops proposals for a while, so back off after each one.
	checksToSkip := 0
	backoff := 0
	for {
		select {
		case <-ctx.Done():
			return
		case <-check.C:
		}
		if checksToSkip > 0 {
			checksToSkip--
			continue
		}

		// The new leader must persist a vote for each shard within one election timeout, so transfer one shard at a
		// time.
		select {
		case <-ctx.Done():
			return
		case s.node.transferSlot <- struct{}{}:
		}
		if s.transferToPreferred(ctx) {
			backoff = 0
		} else {
			backoff = min(2*backoff+1, settleWaits)
		}
		checksToSkip = backoff
		<-s.node.transferSlot
	}
}

// transferToPreferred transfers the leadership if there is a preferred voter. It returns false if that failed.
func (s *Shard) transferToPreferred(ctx context.Context) bool {
	if !s.leading.Load() {
		return true
	}
	to, ok := s.successor()
	if !ok {
		return true
	}

	if err := s.Transfer(ctx, to.ID); err != nil {
		s.log.Warn("could not transfer leadership to the preferred node", "shard", s.id, "wanted", to.ID, "error", err)
		return false
	}
	s.log.Info("transferred leadership to the preferred node", "shard", s.id, "node", to.ID)
	return true
}

// successor returns the voter with the highest leader priority above this node's. The voter must respond and must
// have all committed entries, so that it can lead at once.
func (s *Shard) successor() (Peer, bool) {
	for _, m := range s.group(s.Term()).Successors(s.priority) {
		peer := peerOf(m)
		if caughtUp, err := s.sendCommitIndex(peer.server()); caughtUp && err == nil {
			return peer, true
		}
	}
	return Peer{}, false
}

// priority returns the priority of a node as the leader of this shard.
func (s *Shard) priority(node string) int {
	if s.node.cfg.LeaderPriority == nil {
		return 0
	}
	return s.node.cfg.LeaderPriority(s.id, node)
}
