package room

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/audit"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/core/room/settings"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A deleter removes what is stored about a room or a user.
type deleter struct {
	moderation
	outbox *outbox.Outbox
}

// exists reports whether deleteRoom would find anything under a name.
func (h *deleter) exists(name string) bool {
	return h.rooms.get(name) != nil || !h.settings.Get(name).Empty() || h.sanctions.State(name).SlowModeMs() != 0 || h.reviews.Exists(name)
}

// deleteRoom deletes a room's history, settings and review queue atomically. It sets res.Duplicate if there was nothing
// to delete.
//
// The history then begins with a notice. Later entries sweep the blocks, so the cost does not depend on the number of
// messages. See docs/adr/0064-a-deletion-is-a-message.md.
func (h *deleter) deleteRoom(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	switch {
	case m.Rank != uint32(rpc.Rank_OPERATOR) && m.Rank != uint32(rpc.Rank_BACK_END):
		return protocol.Forbidden
	case h.tx.Expired(m.DeadlineMs):
		return protocol.Expired
	}

	r := h.rooms.get(m.Room)
	keepsLocks := m.Rank != uint32(rpc.Rank_OPERATOR) || m.Repeats.GetKeepsLocks()

	// A retry must not remove what was written since the first attempt.
	if r != nil {
		if _, first := r.log.FindNotice(m.RequestId, false); first != nil {
			first.KeepsLocks = keepsLocks
			res.Deletion = first
			res.Duplicate = true
			return protocol.OK
		}
	}

	deletion := &rpc.RoomDeletion{Room: m.Room, TimeMs: h.tx.WallTimeMS(), ShardTimeMs: h.tx.Time, Found: h.exists(m.Room), KeepsLocks: keepsLocks}
	hadHistory := false
	if r != nil && !r.log.Deleted() {
		var code protocol.Code
		hadHistory, code = h.removeHistory(r, m, deletion, res)
		if code != protocol.OK {
			return code
		}
	}

	hadSettings := h.clearSettings(m, deletion.KeepsLocks)
	hadQueue := h.reviews.Clear(m)
	res.Deletion = deletion
	res.Duplicate = !hadHistory && !hadSettings && !hadQueue

	// The deletion of an unknown name is audited too, because a restore applies it to older data.
	if (!res.Duplicate || !deletion.Found) && !protocol.IsFeed(m.Room) {
		text := fmt.Sprintf("room %s, history of %d", m.Room, deletion.Messages) + audit.RankAndReason(m)
		h.audit.Add(m, text)
	}
	return protocol.OK
}

// clearRoom is a clearing as level 5 defines it: it deletes a room's messages and its pin. Older logs and restores need
// it. It sets res.Duplicate if there was nothing to remove.
func (h *deleter) clearRoom(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	r := h.rooms.get(m.Room)
	kept := rpc.KeepsForever(h.rooms.policies.Match(m.Room).Policy, m.Room, r != nil && r.log.Kept())
	if kept && m.Repeats == nil {
		res.Detail = "this room is a track or is kept forever, so it cannot be cleared; retract or purge messages, or have the room deleted"
		return protocol.Forbidden
	}

	clearing := &rpc.RoomDeletion{Room: m.Room, TimeMs: h.tx.WallTimeMS(), ShardTimeMs: h.tx.Time, Found: r != nil, Cleared: true}
	hadHistory := false
	if r != nil && !r.log.Emptied() && r.log.Head() > 0 {
		var code protocol.Code
		hadHistory, code = h.removeHistory(r, m, clearing, res)
		if code != protocol.OK {
			return code
		}
	}
	if r != nil {
		res.Seq = r.log.Cleared()
	}
	if hadHistory && r.log.Emptied() { // otherwise a restore has only trimmed it
		h.outbox.AddClearing(m.Room, r.log.Epoch(), res.Seq, h.tx.Actor(m), h.tx.Reason(m))
	}

	hadPin := false
	h.settings.Unpin(m.Room, func(pin *wire.Message, _ int64) bool {
		hadPin = m.Repeats == nil || pin.TimeMs < m.Repeats.TimeMs
		return hadPin
	})

	res.Deletion = clearing
	res.Duplicate = !hadHistory && !hadPin
	if !res.Duplicate && !protocol.IsFeed(m.Room) {
		h.audit.Add(m, fmt.Sprintf("room %s, history of %d", m.Room, clearing.Messages)+audit.RankAndReason(m))
	}
	return protocol.OK
}

// removeHistory replaces a room's history with the notice of a deletion or a clearing, and counts the messages in its record.
//
// m.Repeats is set when a restore repeats an earlier one. m.Seq is then the first message that was written after it, and
// must stay.
func (h *deleter) removeHistory(r *room, m *rpc.Moderate, record *rpc.RoomDeletion, res *rpc.Result) (removed bool, _ protocol.Code) {
	first := max(r.log.View(nil).First, r.log.Cleared()+1)
	switch {
	case m.Repeats == nil || m.Seq > r.log.Head():
		if code := checkSpace(r, res); code != protocol.OK {
			return false, code
		}
		record.Messages = r.log.Head() + 1 - first
		h.rooms.touch(r)
		notice := h.notice(m, r)
		notice.RequestId = m.RequestId
		r.log.Clear(notice, r.policy.Policy, record.Cleared)
		if !record.Cleared {
			h.outbox.Purged(&r.log)
		}
		return true, protocol.OK
	case m.Seq > first: // an earlier restore has missed it, and the room was used since
		record.Messages = m.Seq - first
		h.rooms.touch(r)
		r.log.TrimBefore(m.Seq)
		return true, protocol.OK
	}
	return false, protocol.OK
}

// clearSettings removes a room's settings, and reports whether that changed anything. With keepLocks, the settings
// that an operator has locked stay, so that a back end cannot lift them by deleting the room.
func (h *deleter) clearSettings(m *rpc.Moderate, keepLocks bool) bool {
	old := h.settings.Get(m.Room)
	kept := &wire.Settings{}
	before := old.Whole(h.sanctions.State(m.Room).SlowModeMs())
	if keepLocks {
		kept = settings.Locked(before)
	}

	changed := settings.Diff(before, kept)
	changedAt := int64(old.Version()) // versions follow the shard's time
	// When a restore repeats a deletion, settings that were changed after the original deletion must stay.
	changedSinceDeletion := m.Repeats != nil && !m.Repeats.Covers(changedAt, h.tx.Clock.WallTimeMS(changedAt))
	if len(changed) == 0 || changedSinceDeletion {
		return false
	}

	// Slow mode is stored with the sanctions, and not with the other settings.
	h.sanctions.SetSlowMode(m.Room, kept.SlowModeMs)
	kept.SlowModeMs = 0
	h.settings.Set(m.Room, old, &rpc.RoomSettings{Settings: kept}, h.tx.Actor(m), changed)
	return true
}

// eraseUser applies an encoded rpc.EraseName command. It removes what a purge in each room does not reach: pins and
// review items that have outlasted their rooms, and the user's display name in sanctions and events.
func (h *deleter) eraseUser(body []byte, lastSplit uint64) protocol.Code {
	in := &rpc.EraseName{}
	if h.tx.Level < rpc.LevelEraseName || proto.Unmarshal(body, in) != nil ||
		!keyspace.ValidName(in.User, protocol.MaxUser) || len(in.Rooms) > rpc.MaxPattern {
		return protocol.BadCommand
	}
	if in.Cut < lastSplit {
		// The sender's routes are from before the last split, so rooms may have moved.
		return protocol.Fenced
	}

	h.settings.UnpinAll(in.User, in.Rooms)
	h.reviews.PurgeAll(in.User, in.Rooms)
	h.sanctions.EraseName(in.User, in.Rooms)
	code := h.outbox.EraseName(in)
	if code == protocol.OK && in.AnnounceBy != "" && h.tx.Level >= rpc.LevelUserErased {
		h.outbox.AddErasure(in.User, in.Rooms, in.AnnounceBy)
	}
	return code
}

// hasCopiesBefore reports whether a pin or a review queue has a text of an erased user from before the current erasure.
func (h *deleter) hasCopiesBefore(e *rpc.Erasure) (found bool) {
	note := func(name string, timeMS int64) {
		if h.tx.Erases(timeMS) && protocol.MatchPattern(e.Rooms, name) {
			found = true
		}
	}

	for _, name := range h.settings.PinsOf(e.User) {
		note(string(name), h.settings.Get(string(name)).GetSettings().GetPinned().GetTimeMs())
	}
	h.reviews.EachTextOf(e.User, "", func(name string, x *rpc.StoredReview) { note(name, x.Item.TimeMs) })
	return found
}
