package upstream

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// encode encodes one command. It can fail only if a string is not valid UTF-8, and
// sessions and the checks of names exclude that.
func encode(c *rpc.Command) []byte {
	b, err := proto.Marshal(c)
	if err != nil {
		panic("upstream: cannot encode a command: " + err.Error())
	}
	return b
}

// decode reverses encode.
func decode(b []byte) *rpc.Command {
	c := &rpc.Command{}
	if err := proto.Unmarshal(b, c); err != nil {
		panic("upstream: cannot decode its own command: " + err.Error())
	}
	return c
}

func encodeLease(edge, region string, ttlMS uint32, split uint64) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_Lease{Lease: &rpc.Lease{Edge: edge, Region: region, TtlMs: ttlMS, Cut: split}}})
}

func encodePublish(p *Publish, sender uint64, m *Message) []byte {
	deadline := int64(0)
	if !p.Deadline.IsZero() {
		deadline = p.Deadline.UnixMilli() // a placeholder: lane.take sets the deadline in the shard's time
	}
	content := *m
	content.Overtakes = p.Overtakes
	content.Sender = sender
	return rpc.EncodePublish(p.Room, deadline, &content)
}

func encodePresence(rooms []*rpc.RoomPresence) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_Presence{Presence: &rpc.Presence{Rooms: rooms}}})
}

func encodeModerate(m *rpc.Moderate) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_Moderate{Moderate: m}})
}

func encodeRelease(keys ...string) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_Release{Release: &rpc.Release{Rooms: keys}}})
}
