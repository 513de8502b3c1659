package room

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/authors"
	"github.com/barrage-im/barrage/core/room/container"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/core/room/policy"
	"github.com/barrage-im/barrage/core/room/presence"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A room contains the in-memory state of one room: its messages, members, pending events and policy.
type room struct {
	container.Handle // in registry.timers

	log       msglog.Log
	roster    presence.Roster
	events    outbox.Room
	authors   authors.Ranks
	reactions []*rpc.ReactionCount // totals; replaced, never changed
	policy    *policy.Effective    // may be nil or outdated until the room is touched

	// Copies of what is stored under the room's name, so that a publish needs no lookup.
	moderation *rpc.ModerationState // nil: no sanctions and no slow mode
	digest     uint64               // of the settings
	raid       raidCache
	configured bool // whether there are settings
	reviewed   bool // whether there is a review queue

	touched bool // by the current entry
	changed roomChanges
}

// roomChanges contains the new values that the current entry has set.
type roomChanges struct {
	moderation        *rpc.ModerationState
	settings          *rpc.RoomSettings
	review            *wire.ReviewState
	denials           *[]*rpc.Denial // a pointer, so that the struct is small and comparable
	reactions, policy bool
	trimmed           bool // the history begins later, and no block says so
}

// Before orders the rooms in registry.timers.
func (r *room) Before(other *room) bool {
	return r.log.Due < other.log.Due || r.log.Due == other.log.Due && r.log.Name() < other.log.Name()
}

// resolvePolicy takes the room's policy from a table, and reports whether it has changed.
func (r *room) resolvePolicy(t *policy.Table) bool {
	if r.policy != nil && r.log.PolicyVersion == t.Version() {
		return false
	}

	before := r.log.PolicyFingerprint
	r.policy = t.Match(r.log.Name())
	r.log.PolicyVersion = t.Version()
	r.log.PolicyFingerprint = r.policy.Fingerprint
	return before != r.policy.Fingerprint
}

// idleUntil returns until when a room without members, blocks and unreported departures is kept. For other rooms it
// returns txn.Never.
func (r *room) idleUntil() int64 {
	if r.roster.Members() > 0 || r.log.HasBlocks() || r.events.Pending() {
		return txn.Never
	}
	return r.log.Active + int64(r.policy.IdleMs)
}

// nextDue returns when the room must be touched next, even if nobody uses it.
func (r *room) nextDue(now int64, p *rpc.Policy) int64 {
	at := r.idleUntil()
	if r.events.Pending() {
		at = now
	}
	return r.log.NextDue(p, at)
}

func (r *room) info(t *policy.Table) Info {
	// Queries must not change the room, so look up the current policy without storing it.
	effective := r.policy
	if effective == nil || r.log.PolicyVersion != t.Version() {
		effective = t.Match(r.log.Name())
	}

	p := t.WithRetention(r.log.Name(), effective.Policy)
	// A room stays kept forever until a policy explicitly turns retention on again. Show that in the reported policy.
	if p.Keep == "" && rpc.KeepsForever(p, r.log.Name(), r.log.Kept()) {
		p = proto.CloneOf(p)
		p.Keep = rpc.KeepForever
	}

	return Info{
		View:           r.log.View(r.withSlowMode(p)),
		Members:        r.roster.Members(),
		CountsOnly:     r.roster.CountsOnly(),
		Moderation:     r.moderation,
		Reactions:      r.reactions,
		HasSettings:    r.configured,
		HasReviewQueue: r.reviewed,
	}
}

// update returns the changes by the current entry. members may be nil.
func (r *room) update(members *presence.Changes) Update {
	u := Update{
		Room:       r.log.Name(),
		Epoch:      r.log.Epoch(),
		Members:    r.roster.Members(),
		CountsOnly: r.roster.CountsOnly(),
		Moderation: r.changed.moderation,
		Settings:   r.changed.settings,
		Review:     r.changed.review,
	}

	if r.changed.trimmed {
		u.RetainedFrom = r.log.RetainedFrom()
	}
	if r.changed.denials != nil {
		u.Denials = *r.changed.denials
	}
	if r.changed.reactions {
		u.Reactions = r.reactions
	}
	if r.changed.policy {
		u.Policy = r.withSlowMode(r.policy.Policy)
	}

	if members == nil || !r.policy.PresenceEvents {
		return u
	}
	for _, m := range members.Joined[:min(len(members.Joined), MaxPresenceEvents)] {
		u.Joined = append(u.Joined, m.Proto())
	}
	for _, m := range members.Left[:min(len(members.Left), MaxPresenceEvents)] {
		u.Left = append(u.Left, &rpc.UserPresence{User: m.ID})
	}
	return u
}

// withSlowMode returns a policy with the slow mode that moderators have set.
func (r *room) withSlowMode(p *rpc.Policy) *rpc.Policy {
	if ms := r.moderation.SlowModeMs(); ms != 0 && ms != p.SlowModeMs {
		p = proto.CloneOf(p)
		p.SlowModeMs = ms
	}
	return p
}
