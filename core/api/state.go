package api

import (
	"time"

	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A stateCursor tracks the control state that was sent to one edge. After each state there is a pause of stateEvery,
// during which newer states are not sent.
type stateCursor struct {
	sent           *shards.EdgeState
	acceptsChanges bool // the edge reads rpc.StateChanges; those of 0.2.0 do not

	newerState <-chan struct{}  // closed when there is a newer state; nil during the pause
	afterPause <-chan struct{}  // replaces newerState when the pause ends
	pauseEnd   <-chan time.Time // fires when the pause ends
}

// sendState brings an edge's state up to date.
func (s *Server) sendState(stream rpc.Core_AttachServer, c *stateCursor) error {
	before := c.sent
	c.sent, c.afterPause = s.shards.ForEdges()
	c.newerState = nil
	c.pauseEnd = time.After(stateEvery)

	changes, kept := c.sent.Since(before)
	switch {
	case kept && len(changes) == 0:
		return nil
	case kept && c.acceptsChanges:
		return stream.Send(s.withTime(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Changes{Changes: &rpc.StateChanges{Changes: changes}}}))
	}
	return stream.Send(s.withTime(&rpc.AttachResponse{Frame: &rpc.AttachResponse_State{State: c.sent.State}}))
}
