package client

import (
	"context"
	"fmt"
	"maps"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A Reaction is a kind of reaction that a room allows, with its count.
type Reaction struct {
	Kind  string
	Total uint64 // across all users, since the room was created
	Added uint64 // since the last OnReactions; 0 in the first one
}

// React adds count reactions of a kind, 1 to protocol.MaxReactionCount, and returns when the
// edge has counted them. It never retries, so nothing is counted twice: without a connection
// the error is protocol.Unavailable, and if the connection breaks it is protocol.Timeout.
func (r *Room) React(ctx context.Context, kind string, count int) error {
	cl, err := r.sendReaction(ctx, kind, count)
	if err == nil {
		_, err = r.c.awaitReply(ctx, cl)
	}
	if err != nil {
		return fmt.Errorf("react in %s: %w", r.name, err)
	}
	return nil
}

func (r *Room) sendReaction(ctx context.Context, kind string, count int) (*call, error) {
	if err := protocol.CheckKind(kind); err != nil {
		return nil, err
	}

	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	switch {
	case count < 1 || count > protocol.MaxReactionCount:
		return nil, protocol.Errorf(protocol.BadArgument, "count must be between 1 and %d", protocol.MaxReactionCount)
	case r.c.err != nil:
		return nil, r.c.err
	case r.gone:
		return nil, protocol.Errorf(protocol.NotJoined, "this client is not in the room; join it again")
	case r.state.Rejoining:
		return nil, r.state.Err
	case r.owner == nil:
		return nil, protocol.Errorf(protocol.Unavailable, "the client is reconnecting; try again")
	}

	cl := &call{single: true, ended: ctx.Done(), done: make(chan struct{})}
	react := &wire.React{Room: r.name, Kind: kind, Count: uint32(count)}
	r.c.sendLocked(r.owner, &wire.ClientFrame{Command: &wire.ClientFrame_React{React: react}}, response{call: cl})
	return cl, nil
}

// endSingleCalls fails the calls that must not be repeated, after conn has ended. Caller holds
// Client.mu.
func (conn *connection) endSingleCalls() {
	for _, awaited := range conn.responses {
		if awaited.call != nil && awaited.call.single {
			awaited.call.finish(nil, protocol.Errorf(protocol.Timeout, "the connection ended before the reply, so the outcome is unknown"))
		}
	}
}

// watchReactionsLocked requests the totals after a join. A server of the first release
// refuses that, and the room continues without them.
func (r *Room) watchReactionsLocked(conn *connection) {
	if r.events.OnReactions != nil {
		watch := &wire.WatchReactions{Room: r.name}
		r.c.sendLocked(conn, &wire.ClientFrame{Command: &wire.ClientFrame_WatchReactions{WatchReactions: watch}}, response{})
	}
}

// reactionTotals are the totals that the application has been given.
type reactionTotals struct {
	epoch  string
	byKind map[string]uint64
}

func (c *Client) reactionsLocked(conn *connection, m *wire.Reactions, size int) {
	r := c.pushedRoomLocked(conn, m.GetRoom())
	if r == nil || r.events.OnReactions == nil {
		return
	}

	previous := r.reactions
	r.reactions = reactionTotals{m.GetEpoch(), make(map[string]uint64)}
	var list []Reaction
	for _, t := range m.GetTotals() {
		reaction := Reaction{Kind: t.GetKind(), Total: t.GetTotal()}
		if previousTotal, known := previous.byKind[reaction.Kind]; known && previous.epoch == m.GetEpoch() {
			reaction.Total = max(reaction.Total, previousTotal) // this edge may be behind the previous one
			reaction.Added = reaction.Total - previousTotal
		}
		r.reactions.byKind[reaction.Kind] = reaction.Total
		list = append(list, reaction)
	}

	if previous.epoch != m.GetEpoch() || !maps.Equal(previous.byKind, r.reactions.byKind) {
		r.eventLocked(func() { r.events.OnReactions(list) }, size)
	}
}
