package room

import (
	"encoding/binary"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A decision is an event about a room's settings or its review queue. It has no text of a member, so erasure need not
// find it.
type decision struct {
	event               string // its type
	user, actor, reason string
	detail              string // the source of an item, or the names of settings
	number, seq         uint64 // the id of an item and the place of its message, or the version of settings
}

// noteDecision keeps an event until the entry's messages have theirs.
func (s *Shard) noteDecision(name string, d decision) {
	if s.outbox.active() && s.outbox.kindsOf(name)&kindOf(d.event) != 0 {
		h := happening{room: name, decision: &d}
		if r := s.rooms[name]; r != nil {
			h.epoch = r.epoch
		}
		s.decisions = append(s.decisions, h)
	}
}

func (s *Shard) noteItem(name, event string, item *wire.ReviewItem, actor, reason string) {
	s.noteDecision(name, decision{event, item.Message.Sender, actor, reason, item.Source, item.Id, item.Message.Seq})
}

func (d *decision) append(dst []byte) []byte {
	for _, text := range []string{d.event, d.user, d.actor, d.reason, d.detail} {
		dst = appendText(dst, text)
	}
	return binary.AppendUvarint(binary.AppendUvarint(dst, d.number), d.seq)
}

func decodeDecision(f *fields) *decision {
	return &decision{f.text(), f.text(), f.text(), f.text(), f.text(), f.uvarint(), f.uvarint()}
}

// fill completes the event.
func (d *decision) fill(x *rpc.RoomEvent) {
	x.User, x.Actor, x.Reason, x.Seq = d.user, d.actor, d.reason, d.seq
	if d.event == rpc.EventRoomConfigured {
		x.Fields, x.Version = strings.Fields(d.detail), d.number
	} else {
		x.Action, x.Item = d.detail, d.number
	}
}
