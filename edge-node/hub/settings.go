package hub

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/filter/spam"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Settings are one version of a room's settings. A nil *Settings is valid, and stands for a room without settings.
type Settings struct {
	stored   *rpc.RoomSettings
	compiled atomic.Pointer[compiledRules]
}

// compiledRules are a room's spam rules and words, together with those of one policy.
type compiledRules struct {
	policies uint64 // version of the table
	pattern  string
	rules    *spam.Rules
}

// NewSettings wraps what core has sent. It must not be changed afterwards.
func NewSettings(stored *rpc.RoomSettings) *Settings {
	if stored == nil {
		return nil
	}
	return &Settings{stored: stored}
}

func (s *Settings) fromCore() *rpc.RoomSettings {
	if s == nil {
		return nil
	}
	return s.stored
}

// Values returns the settings, without the slow mode, which is in the room's policy. It may be nil.
func (s *Settings) Values() *wire.Settings { return s.fromCore().GetSettings() }

// Digest returns a hash of the settings by which edges evaluate messages, or 0 if none of them is set. Core uses it to
// detect a message that was evaluated by outdated settings.
func (s *Settings) Digest() uint64 { return s.fromCore().GetDigest() }

// Appoints reports whether the settings name a user as a moderator.
func (s *Settings) Appoints(user string) bool {
	return slices.Contains(s.Values().GetModerators(), user)
}

// Spam returns the spam rules and the words of a room with this policy and these settings; nil: it has none.
func (t *PolicyTable) Spam(policy *rpc.Policy, s *Settings) *spam.Rules {
	pattern := policy.GetPattern()
	if s.Digest() == 0 {
		return t.spam[pattern]
	}

	c := s.compiled.Load()
	if c == nil || c.policies != t.version || c.pattern != pattern {
		own := s.Values()
		base := t.byPattern[pattern] // the caller's policy may come from another version of the table
		rules := spam.Compile(base.GetSpam(), own.GetSpam(), base.GetRaid(), own.GetRaid(), own.GetWords())
		c = &compiledRules{policies: t.version, pattern: pattern, rules: rules}
		s.compiled.Store(c)
	}
	return c.rules
}

// SpamChecker returns the edge's memory of repeated texts and of users whose messages were stopped.
func (h *Hub) SpamChecker() *spam.Checker { return h.spamChecker() }

// Settings returns the room's settings. They are known once Policy is not nil.
func (r *Room) Settings() *Settings { return r.settings.Load() }

// LearnSettings takes settings from a response of core, which may be ahead of the feed. It returns false if
// the feed has not started.
func (r *Room) LearnSettings(stored *rpc.RoomSettings) bool {
	r.mu.Lock()
	if !r.live || r.closed {
		r.mu.Unlock()
		return false
	}

	oldSettings := r.takeSettings(stored)
	oldPolicy := r.choosePolicy(nil)
	r.mu.Unlock()

	r.announceSettings(oldSettings)
	r.announcePolicy(oldPolicy)
	return true
}

// takeSettings stores settings unless the room has newer ones, and returns those from before. stored may be nil. Caller
// holds mu, and calls choosePolicy and later announceSettings.
func (r *Room) takeSettings(stored *rpc.RoomSettings) (old *Settings) {
	old = r.settings.Load()
	if stored == nil || stored.Version() != 0 && stored.Version() <= old.fromCore().Version() {
		return old
	}

	current := NewSettings(stored)
	// The same digest means the same spam rules, so they need not be compiled again.
	if current.Digest() == old.Digest() && old != nil {
		current.compiled.Store(old.compiled.Load())
	}
	r.settings.Store(current)
	return old
}

// publicSettings returns what members see of the settings and the room's own slow mode, or nil.
func (r *Room) publicSettings() *wire.Settings {
	stored := r.settings.Load().fromCore()
	slow := r.moderation.Load().SlowModeMs()
	if stored.Empty() && slow == 0 {
		return nil
	}
	return protocol.PublicSettings(stored.Whole(slow))
}

// announceSettings refreshes the rights that may differ from those under earlier settings.
func (r *Room) announceSettings(old *Settings) {
	current := r.settings.Load()
	if current.Digest() == old.Digest() {
		return
	}

	prev, next := old.Values(), current.Values()
	changedModerators := slices.DeleteFunc(slices.Concat(prev.GetModerators(), next.GetModerators()), func(user string) bool {
		return old.Appoints(user) == current.Appoints(user)
	})

	if prev.GetWriters() != next.GetWriters() || !slices.Equal(prev.GetTags(), next.GetTags()) || !slices.Equal(prev.GetWords(), next.GetWords()) {
		r.refreshEverybody() // words also mask names
	} else {
		r.refreshUsers(changedModerators)
	}

	if feed := r.hub.Room(protocol.FeedRoom(r.name)); feed != nil {
		feed.refreshUsers(changedModerators)
	}
}

// setReview stores the state of the review queue, and tells the moderators if it has changed. current may be nil.
func (r *Room) setReview(current *wire.ReviewState) {
	if current.GetVersion() == 0 {
		current = nil
	}

	previous := r.review.Swap(current)
	if previous.GetVersion() == current.GetVersion() {
		return
	}
	r.requestRefresh(func(f *refresh) { f.review = true })
}

// countRepeats passes the messages after a seq to the spam checker, so that it also counts repeats that were sent
// through other edges. Caller holds mu, so that no member can get a message, and repeat it, before it is counted.
func (r *Room) countRepeats(records []byte, after uint64, now time.Time) {
	table := r.hub.policies.Load()
	if table == nil {
		return
	}
	rules := table.Spam(r.policy.Load(), r.settings.Load())
	if !rules.CountsRepeats() {
		return
	}

	_ = protocol.ForEachMarkedRecord(records, func(seq uint64, mark protocol.RecordMark, record []byte) bool { // the tail has checked them
		if seq > after && mark.Retracts == 0 && !mark.Moderator {
			_, text := protocol.RecordBody(record)
			r.hub.SpamChecker().Saw(rules, r.name, string(protocol.RecordSender(record)), text, now)
		}
		return true
	})
}

// ReadSettings returns core's response to a request, which all who ask share. The caller must not change it.
// The error may be ErrAskCore.
func (r *Room) ReadSettings(ctx context.Context, req *rpc.RoomRequest) (*rpc.SettingsResponse, error) {
	return pollFor(ctx, r, req, &r.newestSettings, func(ctx context.Context) (*rpc.SettingsResponse, error) {
		return r.hub.core.ReadSettings(ctx, &rpc.RoomRequest{Room: r.name})
	})
}
