package room_test

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func react(kind string, count, cumulative uint64) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_React{React: &rpc.React{
		Room: "lobby", Counts: []*rpc.ReactionCount{{Kind: kind, Count: count}}, Cumulative: cumulative,
	}}})
}

// withLobby returns a shard with a room, in which edge 1 has a member. Its next ordinal is 3.
func withLobby(level uint32) *replica {
	r := newReplica()
	r.must(1000, fromLeader(raiseLevel(level)), fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 5000), presence(&rpc.RoomPresence{Room: "lobby", Sessions: 1})))
	return r
}

// wantHearts checks the total, before and after it loads the shard from its store.
func (r *replica) wantHearts(t *testing.T, when string, want uint64) {
	t.Helper()
	for range 2 {
		info, _ := r.Info("lobby")
		if got := rpc.CountOf(info.Reactions, "heart"); got != want || info.Head != 0 || len(info.Reactions) > rpc.MaxReactionCounts {
			t.Fatalf("%s: %d hearts, want %d; head %d, %d kinds", when, got, want, info.Head, len(info.Reactions))
		}
		if err := r.Load(&r.store); err != nil {
			t.Fatalf("%s: %v", when, err)
		}
	}
}

func TestRepeatedReactionsCountOnce(t *testing.T) {
	r := withLobby(rpc.LevelReactions)
	e := r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 3}, react("heart", 5, 5)), fromEdge(laneAt{edge: 2, generation: 1, first: 1}, lease("f", 5000), react("heart", 2, 2)))
	r.wantHearts(t, "two edges", 7)
	r.must(2000, fromEdge(laneAt{edge: 1, generation: 2, first: 1}, lease("e", 5000), react("heart", 5, 5), react("heart", 1, 6)))
	r.wantHearts(t, "after a lane reset", 8)
	r.must(60_000, fromEdge(laneAt{edge: 1, generation: 3, first: 1}, lease("e", 5000), react("heart", 1, 6)))
	r.wantHearts(t, "after the lease has ended", 8)
	if len(e.Updates) != 1 || rpc.CountOf(e.Updates[0].Reactions, "heart") != 7 {
		t.Errorf("the first entry's updates: %v", e.Updates)
	}
	r.must(3_600_000, fromLeader(tick()))
	r.wantHearts(t, "after the room was dropped", 0)
}

func TestReactionsAreBounded(t *testing.T) {
	r := withLobby(rpc.LevelReactions)
	r.SetLimits(10, 3, 10, 10)
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 3}, react("heart", 1<<63, 1), react("heart", 1<<63, 2)))
	for i := range uint64(40) { // each edge's lease has ended when the next one comes
		r.must(int64(i+1)*6000, fromEdge(laneAt{edge: 10 + i, generation: 1, first: 1}, lease("e", 5000), react(fmt.Sprint("kind", i), 1, 1)))
	}
	r.wantHearts(t, "after many other kinds", protocol.MaxSeq)
	if edges := len(machinetest.Keys(&r.store, 'j')); edges != 3 {
		t.Errorf("%d edges are remembered, want 3", edges)
	}
}

func TestReactionsNeedTheirLevel(t *testing.T) {
	r := withLobby(1)
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 3}, react("heart", 1, 1)))
	r.wantHearts(t, "at level 1", 0)
	if room.LevelOf(react("heart", 1, 1)) != rpc.LevelReactions || room.LevelOf(lease("e", 5000)) != 1 {
		t.Error("LevelOf does not tell reactions from the commands of level 1")
	}
}
