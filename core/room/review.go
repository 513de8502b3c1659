package room

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A review queue belongs to a room's name, and is in the room's own shard. So one entry both decides an item and
// publishes or retracts its message: see docs/adr/0061-the-review-queue-is-in-the-rooms-shard.md.

// Limits of review queues. A full queue refuses new items (queue_full), so a flood pushes nothing out.
const (
	// MaxWaiting bounds the held messages that wait in one queue, and also the reported ones.
	MaxWaiting = 1000
	// MaxWaitingOfUser is the part of each that one member may use.
	MaxWaitingOfUser = 10
	// MaxDecided bounds the decisions that one queue keeps. The oldest are deleted.
	MaxDecided = 10_000
	// MaxReviewBytes bounds the items of a shard that still have their text, on disk.
	MaxReviewBytes = 1 << 30

	maxReporters = 10       // that an item names
	maxItemBytes = 40 << 10 // the largest message, and what is said about it
)

// identityOf recognises a held message that is sent again.
func identityOf(h *rpc.Held) []byte {
	m := h.Item.Message
	sum := sha256.Sum256(protocol.AppendDanmaku(protocol.AppendBody(appendText(nil, h.Key), m.Sender, "", m.Kind, m.Text, m.Data), m.Danmaku))
	return sum[:16]
}

// identityOfReport recognises a message of a room. It is shorter than that of a held one.
func identityOfReport(r *room, seq uint64) []byte { return uvarints(uint64(r.created), seq) }

func (s *Shard) findItem(name string, identity []byte) *rpc.StoredReview {
	if s.reviews.bytes == 0 {
		return nil
	}
	return s.itemOf(name, s.readCount(identityKey(name, identity)))
}

func validHeld(h *rpc.Held) bool {
	m := h.GetItem().GetMessage()
	return validName(m.GetSender(), protocol.MaxUser) && validName(h.Key, protocol.MaxKey) && proto.Size(h) <= maxItemBytes
}

// holdMessage adds a message that the filter keeps back, unless the queue has it.
func (s *Shard) holdMessage(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	if !validHeld(m.Held) {
		return protocol.BadArgument
	}
	if x := s.findItem(m.Room, identityOf(m.Held)); x != nil {
		res.Item, res.Duplicate = x.Item, true
		return protocol.OK
	}
	author := &rpc.PublishView{Room: []byte(m.Room), User: []byte(m.Actor), Rank: uint64(m.Rank)}
	if res.Sanction, _ = s.sanctioned(s.moderated[m.Room], author); res.Sanction != nil {
		return Refusal(res.Sanction)
	}
	if m.Held.LookUp {
		return protocol.NotFound
	}
	return s.addItem(m, heldItem(m.Held), res)
}

func heldItem(h *rpc.Held) *rpc.StoredReview {
	in := h.Item
	return &rpc.StoredReview{Key: h.Key, Identity: identityOf(h), Item: &wire.ReviewItem{
		Source: protocol.SourceHeld, Message: in.Message, Rule: in.Rule, Match: in.Match, Categories: in.Categories, Reason: in.Reason,
	}}
}

// addItem puts an item at the end of a queue, if there is space.
func (s *Shard) addItem(m *rpc.Moderate, x *rpc.StoredReview, res *rpc.Result) protocol.Code {
	counts, item := s.countsOf(m.Room), x.Item
	ownShareUsed := m.Rank == uint32(rpc.Rank_MEMBER) && s.readCount(shareKey(m.Room, item)) >= MaxWaitingOfUser
	if ownShareUsed || *counts.waiting(item.Source) >= s.limits.waiting || s.reviews.bytes >= s.limits.reviewBytes {
		return protocol.QueueFull
	}
	item.Id, item.State, item.TimeMs = s.reviews.number+1, protocol.StateWaiting, s.day.Of(s.time)
	x.TextUntil = s.time + int64(s.table.match(m.Room).RetainAgeMs)
	s.replaceItem(m.Room, nil, x)
	res.Item = item
	return protocol.OK
}

// report asks the moderators to review a message. Further reports of it only add their names.
func (s *Shard) report(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	if code := s.checkCopy(m); code != protocol.OK {
		return code
	}
	r := s.rooms[m.Room]
	identity := identityOfReport(r, m.Message.Seq)
	if was := s.findItem(m.Room, identity); was != nil {
		res.Item, res.Duplicate = was.Item, true
		if names := was.Item.Reporters; was.Item.State == protocol.StateWaiting && len(names) < maxReporters && !slices.Contains(names, m.Actor) {
			is := proto.CloneOf(was)
			is.Item.Reporters = append(is.Item.Reporters, m.Actor)
			s.replaceItem(m.Room, was, is)
		}
		return protocol.OK
	}
	item := &wire.ReviewItem{Source: protocol.SourceReport, Message: m.Message, Reason: m.Reason, Reporters: []string{m.Actor}}
	code := s.addItem(m, &rpc.StoredReview{Item: item, Identity: identity, ReportedIn: r.created}, res)
	if code == protocol.OK {
		s.noteItem(m.Room, rpc.EventMessageReported, item, m.Actor, "")
	}
	return code
}

// itemToDecide returns the item that a decision names. A message that was held below rpc.LevelSettings is only in the
// moderation feed, and enters the queue now.
func (s *Shard) itemToDecide(m *rpc.Moderate, res *rpc.Result) (*rpc.StoredReview, protocol.Code) {
	if m.Item != 0 || !validHeld(m.Held) {
		if x := s.itemOf(m.Room, m.Item); x != nil {
			return x, protocol.OK
		}
		return nil, protocol.NotFound
	}
	if x := s.findItem(m.Room, identityOf(m.Held)); x != nil {
		return x, protocol.OK
	}
	x := heldItem(m.Held)
	return x, s.addItem(m, x, res)
}

// decide approves or denies an item. The first decision stands.
func (s *Shard) decide(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	was, code := s.itemToDecide(m, res)
	if code != protocol.OK {
		return code
	}
	state := protocol.StateApproved
	if m.Action == protocol.Deny {
		state = protocol.StateDenied
	}
	res.Item, res.Seq = was.Item, was.Item.Message.Seq
	if was.Item.State != protocol.StateWaiting {
		if res.Duplicate = was.Item.State == state; res.Duplicate {
			return protocol.OK
		}
		return protocol.Decided
	}
	is := proto.CloneOf(was)
	switch held := was.Item.Source == protocol.SourceHeld; {
	case held && state == protocol.StateApproved:
		if code = s.publishHeld(m.Room, is, res); code != protocol.OK {
			return code
		}
	case !held && state == protocol.StateDenied:
		if code = s.retractReported(m, was, res); code != protocol.OK {
			return code
		}
	}
	s.storeDecision(m, was, is, state)
	res.Item, res.Duplicate = is.Item, false
	text := fmt.Sprintf("room %s, item %d, user %s, as %s", m.Room, is.Item.Id, is.Item.Message.Sender, rankName(m.Rank))
	if m.Reason != "" {
		text += ": " + m.Reason
	}
	s.recordAction(m.Actor, m.Action, text)
	return protocol.OK
}

// publishHeld appends an approved message, and notes its place in the item. It has its author's key, so the author's
// retry finds it.
func (s *Shard) publishHeld(name string, x *rpc.StoredReview, res *rpc.Result) protocol.Code {
	m := x.Item.Message
	code := s.publishAs(name, x.Key, m, res)
	if code == protocol.KeyConflict { // the author has used the key for another message since
		code = s.publishAs(name, "item "+strconv.FormatUint(x.Item.Id, 10), m, res)
	}
	m.Seq, m.TimeMs = res.Seq, res.TimeMs
	return code
}

// retractReported retracts the message of a report, if the room still has it.
func (s *Shard) retractReported(m *rpc.Moderate, x *rpc.StoredReview, res *rpc.Result) protocol.Code {
	seq := x.Item.Message.Seq
	if r := s.rooms[m.Room]; r != nil && r.created == x.ReportedIn && seq >= r.first && s.retractedBy(r, seq) == 0 {
		if code := s.mayRetract(r, res); code != protocol.OK {
			return code
		}
		s.appendRetraction(r, m, protocol.RecordMark{Retracts: seq}, hashRetraction("retract", r.epoch, seq))
	}
	s.unpin(m.Room, func(pin *wire.Message, createdIn int64) bool { return pin.Seq == seq && createdIn == x.ReportedIn })
	return protocol.OK
}

// storeDecision replaces a waiting item by is, with the decision of a moderation.
func (s *Shard) storeDecision(m *rpc.Moderate, was, is *rpc.StoredReview, state string) {
	item := is.Item
	item.State, item.DecidedBy, item.DecidedMs, item.DecisionReason = state, m.Actor, s.day.Of(s.time), m.Reason
	is.Decision = s.reviews.number + 1
	s.replaceItem(m.Room, was, is)
	if s.countsOf(m.Room).decided > s.limits.decided {
		for _, oldest := range s.keysAfter(nameKey(keyDecided, m.Room), 1) {
			id := s.readCount(numberKey(keyDecided, m.Room, binary.BigEndian.Uint64(oldest)))
			s.replaceItem(m.Room, s.itemOf(m.Room, id), nil)
		}
	}
	event := rpc.EventMessageApproved
	if state == protocol.StateDenied {
		event = rpc.EventMessageDenied
	}
	s.noteItem(m.Room, event, item, m.Actor, m.Reason)
}

// afterRetraction removes the copies of a retracted message from view. A moderator's retraction decides its reports. Its
// author's does not, or nobody could be held to account for a message that was deleted in time.
func (s *Shard) afterRetraction(r *room, m *rpc.Moderate) {
	s.unpin(r.name, func(pin *wire.Message, createdIn int64) bool { return pin.Seq == m.Seq && createdIn == r.created })
	if !r.reviewed || m.Action == rpc.ActionRetractOwn {
		return
	}
	if x := s.findItem(r.name, identityOfReport(r, m.Seq)); x.GetItem().GetState() == protocol.StateWaiting {
		s.storeDecision(m, x, proto.CloneOf(x), protocol.StateDenied)
	}
}

// afterPurge removes a user's pinned message and the user's texts in the queue.
func (s *Shard) afterPurge(m *rpc.Moderate) {
	s.unpin(m.Room, func(pin *wire.Message, _ int64) bool { return pin.Sender == m.User })
	s.eachTextOf(m.User, m.Room, func(_ string, x *rpc.StoredReview) { s.eraseText(m, x) })
}

// eraseCopies is afterPurge for all names that match a pattern, also those without a room.
func (s *Shard) eraseCopies(user, pattern string) {
	s.unpinAll(user, pattern)
	s.eachTextOf(user, "", func(name string, x *rpc.StoredReview) {
		if protocol.MatchPattern(pattern, name) {
			s.eraseText(&rpc.Moderate{Room: name, Actor: erasureActor, User: user}, x)
		}
	})
}

// erasureActor denies the waiting items of an erased user. It is not a valid user id.
const erasureActor = "an erasure"

// eraseText removes what m.User has written from an item. If that is its message, and it waits, it is denied.
func (s *Shard) eraseText(m *rpc.Moderate, was *rpc.StoredReview) {
	switch {
	case was.Item.Message.Sender != m.User:
		is := proto.CloneOf(was)
		is.Item.Reason = ""
		s.replaceItem(m.Room, was, is)
	case was.Item.State == protocol.StateWaiting:
		s.storeDecision(m, was, withoutText(was, protocol.GoneRetracted), protocol.StateDenied)
	default:
		s.replaceItem(m.Room, was, withoutText(was, protocol.GoneRetracted))
	}
}
