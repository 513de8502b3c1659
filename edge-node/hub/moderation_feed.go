package hub

import (
	"cmp"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// moderationFeed collects the changes to a room's sanctions and slow mode, which core sends as a series of pages. It
// is unrelated to the room mod:NAME. Room.mu guards it.
type moderationFeed struct {
	pages []*rpc.ModerationChanges // of an unfinished series
	known bool                     // the complete state has arrived at least once; joins wait for it, so that bans apply to them
}

// takeModeration stores the sanctions and slow mode from a frame of the feed. The frame has either a page of changes
// or, from core nodes of 0.2.0, the whole state. It returns false if the changes cannot be applied to this edge's
// state. Caller holds mu, and calls announceModeration after releasing it.
func (r *Room) takeModeration(whole *rpc.Moderation, page *rpc.ModerationChanges) bool {
	f := &r.moderationFeed
	var current *rpc.ModerationState
	if page == nil {
		current = rpc.NewModerationState(whole)
	} else {
		f.pages = append(f.pages, page)
		if page.GetMore() {
			return true
		}

		var ok bool
		current, ok = r.moderation.Load().Apply(f.pages)
		if !ok {
			f.pages = nil
			return false
		}
	}

	*f = moderationFeed{known: true}
	if current.Len() == 0 && current.SlowModeMs() == 0 {
		current = nil
	}
	if previous := r.moderation.Swap(current); previous.Digest() != current.Digest() {
		r.earlierSanctions.add(previous, r.hub.now())
		r.notifyFed()
	}
	return true
}

// A change is a sanction that was given, changed or lifted; action says which.
type change struct {
	sanction *rpc.Sanction
	action   string
}

// changes are the changes of sanctions in one room, by user.
type changes map[string][]change

// add notes that the sanction in force was replaced, if its user would see a difference.
// Either may be nil.
func (c changes) add(old, current *rpc.Sanction) {
	sameTerms := old.End() == current.End() && old.GetReason() == current.GetReason() && old.GetRank() == current.GetRank()
	switch {
	case current != nil && (old == nil || !sameTerms):
		c[current.GetUser()] = append(c[current.GetUser()], change{current, current.GetAction()})
	case current == nil && old != nil:
		c[old.GetUser()] = append(c[old.GetUser()], change{old, "un" + old.GetAction()})
	}
}

// changesSince returns the changes of the room's own sanctions since an earlier state.
func (r *Room) changesSince(old *rpc.ModerationState) changes {
	current := r.moderation.Load()
	patterns := r.hub.sanctions.Load()

	byUser := changes{}
	for before, after := range current.Since(old, nil) {
		changed := cmp.Or(after, before)
		user, action := changed.GetUser(), changed.GetAction()
		byUser.add(r.inForce(user, action, old, patterns), r.inForce(user, action, current, patterns))
	}
	return byUser
}

// announceModeration tells members what has changed since the old state. If takeModeration could not apply the
// changes, it subscribes again instead. mayHaveMembers is false for the room's first state, because joins wait for
// that.
func (r *Room) announceModeration(old *rpc.ModerationState, mayHaveMembers, applied bool) {
	switch {
	case !applied:
		r.hub.met.dropped.WithLabelValues("sanctions").Inc()
		r.hub.log.Warn("the changes of a room's sanctions do not fit those on this edge; subscribing again")
		r.hub.core.Resubscribe(r.name)
	case mayHaveMembers:
		r.notify(r.changesSince(old))
	}
}

// notify tells the members that are affected by changes.
func (r *Room) notify(byUser changes) {
	if len(byUser) == 0 {
		return
	}

	r.requestRefresh(func(f *refresh) {
		for user, list := range byUser {
			f.users[user] = append(f.users[user], list...)
		}
	})

	if feed := r.hub.Room(protocol.FeedRoom(r.name)); feed != nil { // a ban applies there too
		feed.refreshUsers(slices.Collect(maps.Keys(byUser)))
	}
}
