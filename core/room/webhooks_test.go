package room_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// eventsOfLevel2 are all types of events that release 0.2.0 has.
var eventsOfLevel2 = rpc.EventTypes()[:slices.Index(rpc.EventTypes(), rpc.EventLost)+1]

func webhooks(version uint64, list ...*rpc.Webhook) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_Webhooks{Webhooks: &rpc.Webhooks{Version: version, Webhooks: list}}})
}

func delivered(cursors ...*rpc.EventsCursor) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_EventsDelivered{EventsDelivered: &rpc.EventsDelivered{Cursors: cursors}}})
}

func split(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// follow reads all events of a queue that a webhook has not received.
func (r *replica) follow(webhook string, queue uint32) (events []*rpc.RoomEvent, err error) {
	w, at := r.Webhook(webhook, queue)
	retention := outbox.Retention{HighestAcknowledged: r.HighestAcknowledged(webhook, queue), FirstRetainedSeq: func(name string) (uint64, *protocol.Error) {
		info, _ := r.Info(name)
		return info.First, nil
	}}
	for {
		batches, passed, err := outbox.Events(&r.store, r.ID(), w, queue, at, retention)
		if err != nil {
			return events, err
		}
		if passed == at {
			return events, nil
		}
		for _, b := range batches {
			events = append(events, b.Events...)
		}
		at = passed
	}
}

func (r *replica) events(webhook string) string {
	out := ""
	for queue := range uint32(rpc.EventQueues) {
		events, err := r.follow(webhook, queue)
		for _, x := range events {
			out += describeEvent(x) + "\n"
		}
		if err != nil {
			out += err.Error() + "\n"
		}
	}
	return out
}

func describeEvent(x *rpc.RoomEvent) string {
	out := fmt.Sprintf("%s %s time=%d", x.Id, x.Type, x.TimeMs)
	if x.Room != "" {
		out += fmt.Sprintf(" %s@%d", x.Room, x.Epoch)
	}
	for _, f := range []struct {
		name  string
		value uint64
	}{{"seq", x.Seq}, {"last", x.Last}, {"members", x.Members}, {"until", uint64(x.UntilMs)}} {
		if f.value != 0 {
			out += fmt.Sprintf(" %s=%d", f.name, f.value)
		}
	}
	for _, f := range [][2]string{{"user", x.User}, {"name", x.Name}, {"action", x.Action}, {"actor", x.Actor}, {"reason", x.Reason}, {"rooms", x.Rooms}} {
		if f[1] != "" {
			out += fmt.Sprintf(" %s=%s", f[0], f[1])
		}
	}
	if x.Message != nil {
		m := decodeMessage(x.Message)
		out += fmt.Sprintf(" message=%d:%s:%s", m.Seq, m.Sender, m.Text)
		if m.Gone != "" {
			out += "[" + m.Gone + "]"
		}
	}
	return out
}

func eraseName(user, rooms string) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_EraseName{EraseName: &rpc.EraseName{User: user, Rooms: rooms}}})
}
