package api

import (
	"errors"
	"fmt"
	"sync/atomic"
)

// health is what this node knows about its own use to edges, beyond the problems of its replicas.
type health struct {
	removed atomic.Bool // the other nodes have removed this one from the cluster
}

// Ready returns the reason why this node cannot serve edges, or nil if it can.
func (s *Server) Ready() error {
	if s.health.removed.Load() {
		return errors.New("this node was removed from the cluster: stop it")
	}
	if s.state.now().GetCluster() == "" {
		return errors.New("this node is not a member of a cluster yet")
	}
	for _, shard := range s.node.Shards() {
		if err := shard.Problem(); err != nil {
			return fmt.Errorf("shard %d: %w", shard.ID(), err)
		}
	}
	return nil
}
