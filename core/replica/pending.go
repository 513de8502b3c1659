package replica

import "context"

// Forget removes what cuts have taken from the shard. It cannot carry one out yet.
func (s *Shard) Forget(context.Context) error { return nil }

// Scrub removes deleted replicas from the store's files.
func (n *Node) Scrub(ctx context.Context) error { return n.scrub(ctx) }
