package room

import (
	"time"

	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Time returns the shard's time, in Unix milliseconds. It never goes back, and decides when things expire.
func (s *Shard) Time() int64 { return s.tx.Time }

// WallTimeMS returns the leader's wall-clock time at the last entry, in Unix milliseconds. Users see this time. It may
// go back.
func (s *Shard) WallTimeMS() int64 { return s.tx.WallTimeMS() }

// Len returns the number of rooms.
func (s *Shard) Len() int { return len(s.rooms.byName) }

// PoliciesVersion returns the version of the policy table in the log, or 0 if there is none yet.
func (s *Shard) PoliciesVersion() uint64 { return s.policies.Version() }

// Info returns the current state of a room, or false if the room does not exist.
func (s *Shard) Info(room string) (Info, bool) {
	r := s.rooms.get(room)
	if r == nil {
		return Info{}, false
	}
	return r.info(s.policies), true
}

// List returns up to limit rooms whose names sort after afterName, in order. If match is not nil, it filters the names.
func (s *Shard) List(afterName string, limit int, match func(string) bool) []Info {
	var out []Info
	s.rooms.order.after(afterName, func(r *room) bool {
		if len(out) >= limit {
			return false
		}
		if match == nil || match(r.log.Name()) {
			out = append(out, r.info(s.policies))
		}
		return true
	})
	return out
}

// ListRetained describes the histories of up to limit rooms whose names sort after afterName, in order.
func (s *Shard) ListRetained(afterName string, limit int) (out []msglog.Retained) {
	s.rooms.order.after(afterName, func(r *room) bool {
		out = append(out, r.log.Retained())
		return len(out) < limit
	})
	return out
}

// Members returns a page of a room's users, sorted by ID, after cursor (empty: from the beginning). It has at most
// protocol.MaxMembers users. next is the cursor of the next page, or empty at the end. total is the number of
// sessions. countsOnly reports that the room does not know all names. ok is false if the room does not exist.
func (s *Shard) Members(room, cursor string, limit int) (users []*rpc.UserPresence, next string, total uint64, countsOnly, ok bool) {
	r := s.rooms.get(room)
	if r == nil {
		return nil, "", 0, false, false
	}
	users, next = r.roster.List(cursor, limit)
	return users, next, r.roster.Members(), !r.roster.Complete(), true
}

// Level returns the level that the shard's log has reached. No entry so far uses features of a higher level.
func (s *Shard) Level() uint32 { return s.tx.Level }

// Moderation returns the moderation of a room's name, whether or not the room exists; nil: none. It is shared and
// never changed.
func (s *Shard) Moderation(name string) *rpc.ModerationState { return s.sanctions.State(name) }

// KnowsUser reports whether a user is a member of a room, is named as its moderator or owner, or has a sanction
// in it. It does not search the history.
func (s *Shard) KnowsUser(room, user string) bool {
	if r := s.rooms.get(room); r != nil && r.roster.Has(user) {
		return true
	}

	state := s.sanctions.State(room)
	sanctioned := rpc.FindSanction(state, user, protocol.Mute) != nil || rpc.FindSanction(state, user, protocol.Ban) != nil
	return sanctioned || s.moderator.namedRank(room, user) != rpc.Rank_MEMBER
}

// PatternsVersion returns the version of the sanctions of patterns in the log, or 0 if there are none yet.
func (s *Shard) PatternsVersion() uint64 { return s.sanctions.PatternsVersion() }

// Audit returns up to limit audit records (0: all) that follow the given index, oldest first. They must not be changed.
func (s *Shard) Audit(after uint64, limit int) []*rpc.AuditRecord { return s.audit.List(after, limit) }

// RenewalWait returns how long the renewal of an edge's lease may be delayed, to share a log entry with other renewals.
func (s *Shard) RenewalWait(edge uint64, now int64) time.Duration {
	return s.lanes.RenewalWait(edge, now)
}

// WebhooksVersion returns the version of the webhook table in the log, or 0 if there is none yet.
func (s *Shard) WebhooksVersion() uint64 { return s.outbox.Version() }

// Webhook returns a webhook that is on or paused, or nil. cursor is the last record that it has received from the queue.
func (s *Shard) Webhook(name string, queue uint32) (w *rpc.Webhook, cursor uint64) {
	return s.outbox.Webhook(name, queue)
}

// EventTail returns the end of an event queue, with the records that follow the given number if they are all in memory.
func (s *Shard) EventTail(queue uint32, after uint64) outbox.Tail { return s.outbox.Tail(queue, after) }

// Replays returns how often a replay has moved a webhook's cursors back.
func (s *Shard) Replays(webhook string) uint64 { return s.outbox.Replays(webhook) }

// HighestAcknowledged returns the newest record of a queue that a webhook has ever acknowledged, even before a replay.
func (s *Shard) HighestAcknowledged(webhook string, queue uint32) uint64 {
	return s.outbox.HighestAcknowledged(webhook, queue)
}

// LastSplit returns the id of the last split that the shard has carried out, or 0. A new shard begins with the id of the
// split that made it.
func (s *Shard) LastSplit() uint64 { return s.splitter.lastID }

// SplitSince reports whether the shard has carried out a newer split than a reader's routes have. Then a room that it lacks
// may have moved.
func (s *Shard) SplitSince(split uint64) bool {
	// plantDropped is a deliberate bug for tests. It is false in normal builds.
	return s.splitter.lastID > split && !plantDropped
}

// Decision returns the command that has decided the newest split, or nil. It is shared and never changed.
func (s *Shard) Decision() *rpc.CutShard { return s.splitter.decided }
