package room

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A deletion removes what is stored under a room's name. The history then begins with a notice, which is a purge of all
// users. Later entries sweep the blocks, so the cost does not depend on the number of messages.
// See docs/adr/0064-a-deletion-is-a-message.md.
type deletion struct {
	shard *Shard
	cmd   *rpc.Moderate
}

// emptied reports whether the room was deleted, and nothing was written since.
func (r *room) emptied() bool { return r.deleted != 0 && r.deleted == r.head }

// expires reports whether retention applies. The notice in a deleted track expires, so that the room can be dropped.
func (r *room) expires() bool { return !r.kept || r.emptied() }

// found reports whether the shard has anything under the name.
func (d deletion) found() bool {
	s, name := d.shard, d.cmd.Room
	return s.rooms[name] != nil || !s.settingsOf(name).Empty() || s.moderated[name].slow() != 0 || s.countsOf(name).version != 0
}

// apply deletes everything or nothing. The result is a duplicate if there was nothing to delete.
func (d deletion) apply(res *rpc.Result) protocol.Code {
	s, m := d.shard, d.cmd
	switch {
	case m.Rank != uint32(rpc.Rank_OPERATOR) && m.Rank != uint32(rpc.Rank_BACK_END):
		return protocol.Forbidden
	case m.DeadlineMs != 0 && s.time > m.DeadlineMs:
		return protocol.Expired
	}
	done := &rpc.RoomDeletion{Room: m.Room, TimeMs: s.day.Of(s.time), ShardTimeMs: s.time, Found: d.found()}
	history := false
	if r := s.rooms[m.Room]; r != nil && !r.emptied() {
		first := max(r.first, r.backlog.first, r.deleted+1)
		switch {
		case m.Repeats == nil || m.Seq > r.head:
			if code := s.mayRetract(r, res); code != protocol.OK {
				return code
			}
			history, done.Messages = true, r.head+1-first
			d.clearHistory(r)
		case m.Seq > first: // an earlier restore has missed the deletion, and the room was used since
			history, done.Messages = true, m.Seq-first
			s.touch(r)
			r.backlog.first = m.Seq
		}
	}
	settings, queue := d.clearSettings(), d.clearQueue()
	res.Deletion, res.Duplicate = done, !history && !settings && !queue
	// The deletion of an unknown name is audited too, because a restore applies it to older data.
	if (!res.Duplicate || !done.Found) && !protocol.IsFeed(m.Room) {
		text := fmt.Sprintf("room %s, history of %d, as %s", m.Room, done.Messages, rankName(m.Rank))
		if m.Reason != "" {
			text += ": " + m.Reason
		}
		s.recordAction(m.Actor, m.Action, text)
	}
	return protocol.OK
}

// clearHistory keeps the message keys, so that a retried publish does not bring its text back.
func (d deletion) clearHistory(r *room) {
	s, seq := d.shard, r.head+1
	s.appendRetraction(r, d.cmd, protocol.RecordMark{Retracts: seq, Purge: protocol.PurgeAll}, hashRetraction("purge", r.epoch, seq))
	// The rule hides the texts in blocks that are kept for webhooks.
	r.entry.retractions.purged[protocol.PurgeAll] = seq
	s.put(purgeKey(r.path, protocol.PurgeAll), uvarint(seq))
	s.effects.Erased = s.effects.Erased || r.events != nil && r.events.refs > 0

	r.deleted, r.first, r.backlog = seq, seq, backlog{}
	r.bytes = uint64(*r.sizes.at(r.sizes.len() - 1))
	r.front, r.frontTime = 0, 0 // closeBlock sets them
	r.trimmedDay = s.day.Of(s.time)
	r.kept = false // as for a new room, only the policy decides
	s.decideKeeping(r)
}

// clearSettings reports whether there were any.
func (d deletion) clearSettings() bool {
	s, m := d.shard, d.cmd
	was, none := s.settingsOf(m.Room), &wire.Settings{}
	changed := differences(was.Whole(s.moderated[m.Room].slow()), none)
	changedAt := int64(was.Version()) // versions follow the shard's time
	if len(changed) == 0 || m.Repeats != nil && !m.Repeats.Covers(changedAt, s.day.Of(changedAt)) {
		return false
	}
	s.setSlow(m.Room, 0)
	s.storeSettings(m.Room, was, &rpc.RoomSettings{Settings: none}, m.Actor, changed)
	return true
}

// clearQueue reports whether the review queue had items. MaxWaiting and MaxDecided bound the work.
func (d deletion) clearQueue() (cleared bool) {
	s, m := d.shard, d.cmd
	for _, id := range s.keysAfter(nameKey(keyItem, m.Room), math.MaxInt) {
		x := s.itemOf(m.Room, binary.BigEndian.Uint64(id))
		if x.GetItem() != nil && (m.Repeats == nil || x.Item.TimeMs < m.Repeats.TimeMs) {
			s.replaceItem(m.Room, x, nil)
			cleared = true
		}
	}
	return cleared
}
