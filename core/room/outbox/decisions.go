package outbox

import (
	"encoding/binary"
	"strings"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/review"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A decision is an event about a room's settings or its review queue, or about a clearing or an erasure. It has no
// text of a member, so erasure need not find it.
type decision struct {
	event               string // its type
	user, actor, reason string

	// For settings, detail lists their names. For a review item, it has the form "source[+shadow][ key]".
	// For an erasure, it is the pattern of the rooms.
	detail string
	number uint64 // the version of the settings, or the id of the item
	seq    uint64 // the seq of the item's message, or of the notice of a clearing
}

const shadowSuffix = "+shadow"

func (d *decision) append(dst []byte) []byte {
	for _, text := range []string{d.event, d.user, d.actor, d.reason, d.detail} {
		dst = keyspace.AppendText(dst, text)
	}
	return binary.AppendUvarint(binary.AppendUvarint(dst, d.number), d.seq)
}

func decodeDecision(f *keyspace.Fields) *decision {
	return &decision{
		event:  f.Text(),
		user:   f.Text(),
		actor:  f.Text(),
		reason: f.Text(),
		detail: f.Text(),
		number: f.Uvarint(),
		seq:    f.Uvarint(),
	}
}

// fill completes the event.
func (d *decision) fill(event *rpc.RoomEvent) {
	event.User = d.user
	event.Actor = d.actor
	event.Reason = d.reason
	event.Seq = d.seq

	if d.event == rpc.EventRoomConfigured {
		event.Fields = strings.Fields(d.detail)
		event.Version = d.number
	} else {
		// The detail is, for example, "report", "held key-1" or "held+shadow key-1".
		source, key, _ := strings.Cut(d.detail, " ")
		event.Action, event.Shadow = strings.CutSuffix(source, shadowSuffix)
		event.Key = key
		event.Item = d.number
	}
}

// AddItem records an event about an item of a review queue. epoch is 0 if the room does not exist.
func (o *Outbox) AddItem(room string, epoch uint64, e review.Event) {
	m := e.Item.Message
	detail := e.Item.Source
	if e.Key != "" && o.tx.Level >= rpc.LevelModeration {
		if m.Shadow && e.Type == rpc.EventMessageApproved {
			detail += shadowSuffix
		}
		detail += " " + e.Key
	}

	o.addDecision(room, epoch, decision{
		event:  e.Type,
		user:   m.Sender,
		actor:  e.Actor,
		reason: e.Reason,
		detail: detail,
		number: e.Item.Id,
		seq:    m.Seq,
	})
}

// AddSettings records that settings have changed. epoch is 0 if the room does not exist.
func (o *Outbox) AddSettings(room string, epoch, version uint64, actor string, fields []string) {
	o.addDecision(room, epoch, decision{event: rpc.EventRoomConfigured, actor: actor, number: version, detail: strings.Join(fields, " ")})
}

// AddClearing records that a room was cleared by the notice with this seq.
func (o *Outbox) AddClearing(room string, epoch, seq uint64, actor, reason string) {
	o.addDecision(room, epoch, decision{event: rpc.EventRoomCleared, actor: actor, reason: reason, seq: seq})
}

// addDecision buffers an event until EndEntry, so that it follows the entry's messages.
func (o *Outbox) addDecision(room string, epoch uint64, d decision) {
	if o.kindsOf(room)&kindOf(d.event) != 0 {
		o.decisions = append(o.decisions, record{room: room, epoch: epoch, decision: &d})
	}
}
