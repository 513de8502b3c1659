package upstream

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// receiveState handles a whole control state from a link.
func (c *Client) receiveState(l *link, state *rpc.ControlState) error {
	if err := c.accept(state); err != nil {
		return err
	}
	l.state = state
	c.learn(state)
	return nil
}

// receiveChanges applies changes to the last state that came over this link. It cannot use Client.State, which may be
// a newer state from another node.
func (c *Client) receiveChanges(l *link, changes *rpc.StateChanges) error {
	state := l.state
	for _, encoded := range changes.GetChanges() {
		change := &rpc.StateChange{}
		if err := proto.Unmarshal(encoded, change); err != nil {
			return fmt.Errorf("decode a change of the cluster's state: %w", err)
		}
		state = change.ApplyTo(state)
	}
	return c.receiveState(l, state)
}

// accept returns an error if a state is of another cluster than this edge's. The rooms,
// cursors and lanes that the edge has mean nothing there.
func (c *Client) accept(state *rpc.ControlState) error {
	if state.GetCluster() == "" {
		return nil
	}
	return c.cluster.Accept(state.GetCluster(), state.GetRenewedFrom())
}

// learn stores a control state, unless it is older than the current one.
func (c *Client) learn(state *rpc.ControlState) {
	if state == nil {
		return
	}

	old := c.state.Load()
	sameCluster := old.GetCluster() == state.GetCluster()
	isOlder := old.GetVersion() > state.GetVersion() || rpc.NewestReshard(old) > rpc.NewestReshard(state)
	sameRoutes := sameCluster && rpc.NewestReshard(old) == rpc.NewestReshard(state)

	switch {
	case old != nil && sameCluster && isOlder:
		return
	case len(rpc.FirstShards(old)) == 0, sameRoutes: // the routes are the first ones or unchanged, so no command moves
		c.state.Store(state)
	case len(rpc.FirstShards(state)) == 0: // a state without shards comes from a node that has no cluster yet
		return
	default:
		c.lanes.reroute(old, state)
	}

	c.watchers.wake()
}
