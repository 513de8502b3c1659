package room_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// When the data of a shard become those of a new cluster, what was not delivered yet is delivered there. No id of an
// event may be one that the old cluster could still have used.
func TestEventsMoveWithTheirRooms(t *testing.T) {
	r := newReplica()
	r.must(1000, section(0, 0, 0, raiseLevel(2), webhooks(1, &rpc.Webhook{Name: "w", Events: rpc.EventTypes()})))
	r.must(1000, section(1, 1, 1, lease("e", 5000), publish("a", "u", "k", "hi"), moderate(&rpc.Moderate{Room: "b", Actor: "m", Rank: 1, Action: "ban", User: "v"}),
		presence(&rpc.RoomPresence{Room: "a", Sessions: 1, Users: []*rpc.UserPresence{{User: "u", Sessions: 1}}})))
	r.must(1000, section(1, 1, 5, presence(&rpc.RoomPresence{Room: "a"})))
	moved := newReplica()
	_ = r.store.Scan([]byte{0}, []byte{0xff}, false, func(k, v []byte) bool {
		k, v, err := room.Move(k, v, 5000)
		if err != nil {
			t.Fatal(err)
		}
		moved.store.Set(k, v)
		return true
	})
	moved.reload(t)
	want := strings.NewReplacer("-1-0 ", "-5001-0 ", "-1-1 ", "-5001-1 ", "-1-2 ", "-5001-2 ", "@2", "@5002").Replace(r.events("w"))
	if got := moved.events("w"); got != want || strings.Count(got, "\n") != 4 {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	moved.index = 5010
	moved.must(5000, section(0, 0, 0, tick()))
	if got := moved.events("w"); !strings.Contains(got, "-5002-1 room.vacated") {
		t.Errorf("the room was vacated before the move, but the events are\n%s", got)
	}
}
