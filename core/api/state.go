package api

import (
	"time"

	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A stateCursor is the control state that one edge has.
type stateCursor struct {
	sent    *shards.EdgeState
	changes bool // the edge reads rpc.StateChanges; those of 0.2.0 do not

	moved   <-chan struct{}  // closed when there is a newer state; nil during the pause
	changed <-chan struct{}  // becomes moved when the pause ends
	backoff <-chan time.Time // ends stateEvery after the last state
}

// sendState brings an edge's state up to date.
func (s *Server) sendState(stream rpc.Core_AttachServer, c *stateCursor) error {
	before := c.sent
	c.sent, c.changed = s.shards.ForEdges()
	c.moved = nil
	c.backoff = time.After(stateEvery)

	changes, kept := c.sent.Since(before)
	switch {
	case kept && len(changes) == 0:
		return nil
	case kept && c.changes:
		return stream.Send(s.withTime(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Changes{Changes: &rpc.StateChanges{Changes: changes}}}))
	}
	return stream.Send(s.withTime(&rpc.AttachResponse{Frame: &rpc.AttachResponse_State{State: c.sent.State}}))
}
