package room_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// When the data of a shard become those of a new cluster, what was not delivered yet is delivered there. It keeps its id,
// and no new event gets an id that the old cluster could still have used.
func TestEventsMoveWithTheirRooms(t *testing.T) {
	r := newReplica()
	r.must(1000, fromLeader(raiseLevel(2), webhooks(1, &rpc.Webhook{Name: "w", Events: eventsOfLevel2})))
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 5000), publish("a", "u", "k", "hi"), moderate(&rpc.Moderate{Room: "b", Actor: "m", Rank: 1, Action: "ban", User: "v"}),
		presence(&rpc.RoomPresence{Room: "a", Sessions: 1, Users: []*rpc.UserPresence{{User: "u", Sessions: 1}}})))
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 5}, presence(&rpc.RoomPresence{Room: "a"})))
	moved := restored(t, r, 5000)
	want := strings.ReplaceAll(r.events("w"), "@2", "@5002")
	if got := moved.events("w"); got != want || strings.Count(got, "\n") != 4 {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	moved.must(5000, fromLeader(tick()))
	if got := moved.events("w"); !strings.Contains(got, "-5002-1 room.vacated") {
		t.Errorf("the room was vacated before the move, but the events are\n%s", got)
	}
	want = strings.ReplaceAll(moved.events("w"), "@5002", "@2002")
	if got := restored(t, moved, -3000).events("w"); got != want {
		t.Errorf("after a second restore, got\n%swant\n%s", got, want)
	}
}

func restored(t *testing.T, old *replica, by int64) *replica {
	t.Helper()
	r := newReplica()
	r.index = old.index + uint64(by)
	x := &room.Restore{ID: 1, Store: &r.store, Index: r.index, OldIndex: old.index}
	if err := errors.Join(machine.All(&old.store, x.AddHistory), x.Finish(nil, nil)); err != nil {
		t.Fatal(err)
	}
	r.reload(t)
	return r
}
