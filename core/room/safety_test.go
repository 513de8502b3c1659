package room_test

import (
	"errors"
	"testing"

	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// These records have a valid checksum, as after a bug in the code that wrote them.
func TestMalformedRecordsAreNotLoaded(t *testing.T) {
	r := followed()
	r.must(1000, fromLeader(policies(1, &rpc.Policy{Pattern: "*"})))
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 2},
		publish("a", "ann", "key", "text"),
		presence(&rpc.RoomPresence{Room: "a", Sessions: 1, Users: []*rpc.UserPresence{{User: "ann", Sessions: 1}}}),
		moderate(&rpc.Moderate{Room: "a", Actor: "bob", Rank: uint32(rpc.Rank_MODERATOR), Action: protocol.Ban, User: "eve"}),
	))
	if err := start(&r.store); err != nil {
		t.Fatal(err)
	}

	for kind := range byte(0xff) {
		for _, key := range machinetest.Keys(&r.store, kind) {
			if kind == keyspace.Clock && len(key) > 1 {
				continue // the level is in the key, and its content is not read
			}
			damaged := r.store.Clone()
			keyspace.Put(damaged, key, []byte{0xff})

			if err := start(damaged); !errors.Is(err, room.ErrCorrupt) {
				t.Errorf("record %q: got %v, want %v", key, err, room.ErrCorrupt)
			}
		}
	}
}

func TestSanctionedUserCannotFillTheReviewQueue(t *testing.T) {
	for action, want := range map[string]protocol.Code{protocol.Mute: protocol.Muted, protocol.Ban: protocol.Banned} {
		s := newSite(t)
		s.do(protocol.OK, "bob", rpc.Rank_MODERATOR, &rpc.Moderate{Action: action, User: "eve"})

		s.hold(want, "eve", "key", "text")

		if got := s.queue(protocol.StateWaiting); len(got) > 0 {
			t.Errorf("after a %s the queue has %v, want nothing", action, got)
		}
	}
}
