package hub

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// reactions are a room's totals, and what its members know of them. Room.mu guards them.
type reactions struct {
	totals   []*rpc.ReactionCount // from the feed
	pushed   *wire.Reactions      // never changed; nil until a member watches
	lastPush time.Time
	timer    *time.Timer // makes the next push; nil: none is due
}

// WatchReactions returns the room's totals, read only, and subscribes the member to their
// changes. The owner may call it only after Joined.
func (m *Member) WatchReactions() *wire.Reactions {
	m.group.mu.Lock()
	m.watchesReactions = true
	m.group.mu.Unlock()
	return m.room.pushedReactions()
}

// pushedReactions returns the totals that the watching members have.
func (r *Room) pushedReactions() *wire.Reactions {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reactions.pushed == nil {
		r.reactions.pushed = r.currentReactions()
	}
	return r.reactions.pushed
}

// currentReactions lists the kinds of the room's policy with their totals. Caller holds mu.
func (r *Room) currentReactions() *wire.Reactions {
	out := &wire.Reactions{Room: r.name, Epoch: protocol.FormatEpoch(r.epoch)}
	for _, kind := range rpc.ReactionKinds(r.policy.Load()) {
		out.Totals = append(out.Totals, &wire.ReactionTotal{Kind: kind, Total: rpc.CountOf(r.reactions.totals, kind)})
	}
	return out
}

// scheduleReactions is called when totals, kinds or the epoch may have changed. Caller holds
// mu.
func (r *Room) scheduleReactions() {
	if state := &r.reactions; state.pushed != nil && state.timer == nil {
		state.timer = time.AfterFunc(time.Until(state.lastPush.Add(protocol.ReactionInterval)), r.pushReactions)
	}
}

// pushReactions pushes the totals if they have changed.
func (r *Room) pushReactions() {
	r.mu.Lock()
	state := &r.reactions
	current := r.currentReactions()
	state.timer = nil
	if r.closed || proto.Equal(current, state.pushed) {
		r.mu.Unlock()
		return
	}

	state.pushed = current
	state.lastPush = r.hub.now()
	r.push(&wire.ServerFrame{Body: &wire.ServerFrame_Reactions{Reactions: current}}, reactionsPush)
	r.mu.Unlock()
}
