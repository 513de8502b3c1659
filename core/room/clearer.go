package room

import (
	"github.com/barrage-im/barrage/core/room/audit"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
)

// A clearer empties a room's chat for its viewers. See docs/adr/0109-a-clearing-is-a-floor.md.
type clearer struct {
	moderation
	outbox  *outbox.Outbox
	deleter *deleter
}

// clear hides a room's messages, and removes its pin unless that is locked. It sets res.Duplicate if there was nothing
// to do.
func (h *clearer) clear(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	r := h.rooms.get(m.Room)

	// A retry must not hide what was written since the first attempt. If that was made at level 5, it has deleted
	// messages, and the caller has yet to record it.
	if r != nil {
		if seq, record := r.log.FindNotice(m.RequestId, true); seq != 0 {
			if seq <= r.log.Cleared() {
				res.Deletion = record
			}
			res.Seq = seq
			res.Duplicate = true
			return protocol.OK
		}
	}

	if h.tx.Level < addition.LevelFloor || m.Repeats != nil {
		return h.deleter.clearRoom(m, res)
	}

	if rpc.IsTrack(h.rooms.policies.Match(m.Room).Policy, m.Room) && !h.tx.Restoring {
		res.Detail = "this room is a track, whose comments are read by their position, so it cannot be cleared; retract or purge comments, or have the room deleted"
		return protocol.Forbidden
	}

	hadMessages := false
	if r != nil {
		hadMessages = r.log.Head() > max(r.log.Floor(), r.log.Cleared())
		if hadMessages {
			if code := h.raiseFloor(r, m, res); code != protocol.OK {
				return code
			}
		}
		res.Seq = max(r.log.Floor(), r.log.Cleared())
	}

	// A restore has the pin from after the clearing that it repeats.
	hadPin := !h.tx.Restoring && h.settings.UnpinUnlessLocked(m.Room)

	res.Duplicate = !hadMessages && !hadPin
	if !res.Duplicate {
		h.audit.Add(m, "room "+m.Room+audit.RankAndReason(m))
	}
	return protocol.OK
}

func (h *clearer) raiseFloor(r *room, m *rpc.Moderate, res *rpc.Result) protocol.Code {
	if code := checkSpace(r, res); code != protocol.OK {
		return code
	}

	h.rooms.touch(r)
	notice := h.notice(m, r)
	notice.RequestId = m.RequestId
	r.log.RaiseFloor(notice)
	h.outbox.AddClearing(m.Room, r.log.Epoch(), r.log.Floor(), h.tx.Actor(m), h.tx.Reason(m))
	return protocol.OK
}
