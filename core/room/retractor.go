package room

import (
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A retractor handles the actions that remove messages. It also removes their copies: pins, and texts in review queues.
type retractor struct {
	moderation
	outbox *outbox.Outbox
}

// retract appends the message that retracts another one.
func (h *retractor) retract(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	r := h.rooms.get(m.Room)
	if h.retractPin(r, m) {
		return protocol.OK
	}
	if r == nil {
		return protocol.NotFound
	}

	if retractionSeq := r.log.RetractedBy(m.Seq); retractionSeq != 0 {
		return alreadyRetracted(r, retractionSeq, res)
	}
	switch {
	case m.Seq == 0 || r.log.IsRetraction(m.Seq):
		return protocol.BadArgument
	case m.Seq > r.log.Head():
		return protocol.Future
	case m.Seq < r.log.Retractable():
		return protocol.Trimmed
	case h.tx.Expired(m.DeadlineMs):
		return protocol.Expired
	}
	if code := checkSpace(r, res); code != protocol.OK {
		return code
	}

	h.rooms.touch(r)
	res.Seq = r.log.Retract(h.notice(m, r), m.Seq)
	if m.Action != rpc.ActionRetractOwn { // members could flood the audit log
		h.audit.AddModeration(m)
	}
	h.retractCopies(r, m)
	return protocol.OK
}

// retractOwn retracts a message for its author.
func (h *retractor) retractOwn(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	r := h.rooms.get(m.Room)
	if h.retractPin(r, m) {
		return protocol.OK
	}

	switch {
	case r != nil && m.Seq < r.log.Retractable():
		return protocol.Trimmed
	case r != nil && m.Seq < r.log.First():
		// The message has left the history, so the shard looks for its author itself.
		author := h.authorOf(m.Room, m.Seq)
		if author == "" {
			return protocol.Trimmed
		}
		if author != m.Actor {
			return protocol.Forbidden
		}
	case r == nil || r.log.Epoch() != m.Epoch:
		return protocol.NotFound
	case m.Message.GetSender() != m.Actor || m.Message.GetSeq() != m.Seq:
		// m.Message is the copy of the message that the leader has attached to the command.
		return protocol.Forbidden
	}

	// Every member would receive the name and the reason, but the filter has not checked them.
	m.Name, m.Reason = "", ""
	return h.retract(m, res)
}

// retractPin removes a pinned message that cannot be retracted in the log. r may be nil. It reports whether
// the command was about that message.
func (h *retractor) retractPin(r *room, m *rpc.Moderate) (removed bool) {
	if r != nil && m.Seq >= r.log.Retractable() {
		return false
	}

	own := m.Action == rpc.ActionRetractOwn
	h.settings.Unpin(m.Room, func(pin *wire.Message, createdIn int64) bool {
		sameMessage := pin.Seq == m.Seq && (r == nil || createdIn == r.log.Created)
		allowed := !own || pin.Sender == m.Actor
		removed = sameMessage && allowed
		return removed
	})
	if removed && !own {
		h.audit.AddModeration(m)
	}
	return removed
}

// retractDetachedPin removes a pinned message that no room has any more.
func (h *retractor) retractDetachedPin(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	author := h.settings.Get(m.Room).Settings.Pinned.GetSender()
	if m.Action == rpc.ActionRetractOwn && author != m.Actor {
		return protocol.Forbidden
	}
	if code := h.checkRank(m, rights.Remove, author, res); code != protocol.OK {
		return code
	}

	h.retractPin(nil, m)
	return protocol.OK
}

// purge appends the message that retracts all earlier ones of a user.
func (h *retractor) purge(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	r := h.rooms.get(m.Room)
	if r == nil {
		h.purgeCopies(m)
		return protocol.NotFound
	}

	// If nothing was written since the last purge, only the copies are left: a message may have been held meanwhile.
	// A clearing does not count as one, because webhooks and archives still have the user's messages.
	lastPurge := r.log.PurgedBy(m.User)
	if r.log.Deleted() || lastPurge != 0 && lastPurge == r.log.Head() {
		h.purgeCopies(m)
		return alreadyRetracted(r, r.log.Head(), res)
	}

	if code := checkSpace(r, res); code != protocol.OK {
		return code
	}
	h.rooms.touch(r)
	res.Seq = r.log.Purge(h.notice(m, r))
	h.outbox.Purged(&r.log)

	// FollowsRoom marks a purge in a moderation feed that repeats one in its room, which is already audited.
	if !m.FollowsRoom || h.tx.Level < rpc.LevelModeration {
		h.audit.AddModeration(&rpc.Moderate{
			Room:        m.Room,
			Actor:       m.Actor,
			Rank:        m.Rank,
			Action:      protocol.Purge,
			User:        m.User,
			Reason:      m.Reason,
			Application: m.Application,
		})
	}
	h.purgeCopies(m)
	return protocol.OK
}

// retractCopies removes the copies of a retracted message from view. If a moderator has retracted it, that also
// decides its reports. If its author has, the reports keep waiting: otherwise authors could escape review by
// deleting a message. A restore does not know who has retracted it, so it leaves them waiting too.
func (h *retractor) retractCopies(r *room, m *rpc.Moderate) {
	h.settings.Unpin(r.log.Name(), func(pin *wire.Message, createdIn int64) bool { return pin.Seq == m.Seq && createdIn == r.log.Created })
	if r.reviewed && m.Action != rpc.ActionRetractOwn && !h.tx.Restoring {
		h.reviews.DenyReport(m, r.log.Created)
	}
}

// purgeCopies removes a user's pinned message and the user's texts in the queue. It also withdraws the user's reports,
// except in an erasure, which does not mean that they were abusive. A restore cannot tell a purge from an erasure, so it
// withdraws none.
func (h *retractor) purgeCopies(m *rpc.Moderate) {
	r := h.rooms.get(m.Room)
	h.settings.Unpin(m.Room, func(pin *wire.Message, createdIn int64) bool {
		// A restore purges only the history that it has. Newer settings may have a pin from after the original purge.
		inHistory := r != nil && createdIn == r.log.Created
		return pin.Sender == m.User && (inHistory || !h.tx.Restoring)
	})

	h.reviews.Purge(m)
	if h.tx.Level >= rpc.LevelModeration && !m.Erasure && !h.tx.Restoring {
		// Nobody may silence reports about themselves or their superiors.
		h.reviews.Withdraw(m, func(author string) bool {
			return author == m.Actor || h.checkRank(m, rights.Remove, author, &rpc.Result{}) != protocol.OK
		})
	}
}

// alreadyRetracted answers a repeated command with the seq and the time of the earlier retraction.
func alreadyRetracted(r *room, retractionSeq uint64, res *rpc.Result) protocol.Code {
	res.TimeMs, _ = r.log.Retraction(retractionSeq)
	res.Seq = retractionSeq
	res.Duplicate = true
	return protocol.OK
}
