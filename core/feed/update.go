package feed

import (
	"cmp"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/review"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// maxDenials bounds the denials (of messages in the review queue) that wait to be sent to one cursor. It is enough for a
// full queue. Further ones are dropped.
const maxDenials = review.MaxWaiting

// update contains the changes of a room, apart from messages, that were not sent to a cursor yet.
type update struct {
	pending      bool
	epoch        uint64
	members      uint64
	countsOnly   bool
	joined, left []*rpc.UserPresence
	policy       *rpc.Policy
	moderation   *rpc.ModerationState
	reactions    []*rpc.ReactionCount
	settings     *rpc.RoomSettings
	review       *wire.ReviewState
	denials      []*rpc.Denial
	retainedFrom uint64
	all          bool // the changes are unknown: send the room's current values
	surviveOnly  bool // nothing has changed, except perhaps what the room survives; epoch is 0
}

// add merges a newer update into u. Joined and left users accumulate.
func (u *update) add(newer *room.Update) {
	if u.epoch != newer.Epoch {
		*u = update{all: u.all}
	}

	u.pending = true
	u.epoch = newer.Epoch
	u.members = newer.Members
	u.countsOnly = newer.CountsOnly
	if newer.Policy != nil {
		u.policy = newer.Policy
	}
	if newer.Moderation != nil {
		u.moderation = newer.Moderation
	}
	if newer.Reactions != nil {
		u.reactions = newer.Reactions
	}
	u.settings = cmp.Or(newer.Settings, u.settings)
	u.review = cmp.Or(newer.Review, u.review)
	u.retainedFrom = max(u.retainedFrom, newer.RetainedFrom)
	u.denials = append(u.denials, newer.Denials[:min(len(newer.Denials), maxDenials-len(u.denials))]...)

	for _, p := range newer.Joined {
		u.left = without(u.left, p.GetUser())
		u.joined = append(without(u.joined, p.GetUser()), p)
	}
	for _, p := range newer.Left {
		u.joined = without(u.joined, p.GetUser())
		u.left = append(without(u.left, p.GetUser()), p)
	}
	if len(u.joined)+len(u.left) > maxUpdateUsers {
		u.joined, u.left = nil, nil // the update has only the counts then
	}
}

func without(users []*rpc.UserPresence, user string) []*rpc.UserPresence {
	for i, p := range users {
		if p.GetUser() == user {
			return append(users[:i:i], users[i+1:]...)
		}
	}
	return users
}

// takeUpdate returns a cursor's update and clears it. It returns false if none is pending, or if it is for another epoch.
func (tc *tailCache) takeUpdate(c *cursor) (update, bool) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	u := c.update
	c.update = update{}
	return u, u.pending && (u.all || u.surviveOnly || u.epoch == c.epoch)
}

func (tc *tailCache) hasUpdate(c *cursor) bool {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	return c.update.pending
}

// hasUrgentUpdate reports whether the settings or the sanctions have changed, or messages have expired. An edge with old
// settings has its publishes refused, one with old sanctions serves history to banned members, and one that has missed an
// expiry keeps serving expired messages.
func (tc *tailCache) hasUrgentUpdate(c *cursor) bool {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	return c.update.settings != nil || c.update.moderation != nil || c.update.retainedFrom != 0
}

// setSurvive stores the loss that the shard survives. If that has changed, every cursor gets an
// update.
func (tc *tailCache) setSurvive(survive string) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	if survive == tc.survive {
		return
	}

	tc.survive = survive
	for _, t := range tc.rooms {
		for c := range t.cursors {
			if !c.update.pending {
				c.update = update{pending: true, surviveOnly: true}
			}
			c.feed.mark(c)
		}
	}
}
