package edgenode

import (
	"testing"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// watchPresence returns a room that the test feeds in place of core, and a function that waits
// until its member receives a count.
func watchPresence(t *testing.T) (room *hub.Room, epoch uint64, notice func(members uint64) *wire.Presence) {
	t.Helper()
	e := startEdge(t, startCore(t))
	watcher := enter(t, e, "tcp", "watcher")
	epoch, err := protocol.ParseEpoch(watcher.join("lobby").GetEpoch())
	if err != nil {
		t.Fatal(err)
	}
	notice = func(members uint64) *wire.Presence {
		return watcher.wait("a new count", func(f *wire.ServerFrame) bool { return f.GetPresence().GetMembers() == members }).GetPresence()
	}
	enter(t, e, "tcp", "other").join("lobby")
	notice(2)
	return e.hub.Room("lobby"), epoch, notice
}

func TestMembersHearOfACountThatChangedWhileCoreWasAway(t *testing.T) {
	skipIfShort(t, "waits for timers")
	room, epoch, notice := watchPresence(t)
	room.Subscribed(&rpc.Subscribed{Room: "lobby", Epoch: epoch, Members: 7, Policy: room.Policy()})
	notice(7)
}

// A push does not say whether joined or left came first.
func TestPresencePushHasLastChangePerUser(t *testing.T) {
	skipIfShort(t, "waits for timers")
	room, epoch, notice := watchPresence(t)
	ann, bob := []*rpc.UserPresence{{User: "ann"}}, []*rpc.UserPresence{{User: "bob"}}
	room.Update(&rpc.RoomUpdate{Epoch: epoch, Members: 3, Joined: ann, Left: bob})
	room.Update(&rpc.RoomUpdate{Epoch: epoch, Members: 4, Joined: bob, Left: ann})
	changes := notice(4)
	if len(changes.GetJoined()) != 1 {
		t.Fatalf("changes.Joined: got %d, want 1: %+v", len(changes.GetJoined()), changes.GetJoined())
	}
	if len(changes.GetLeft()) != 1 {
		t.Fatalf("changes.Left: got %d, want 1: %+v", len(changes.GetLeft()), changes.GetLeft())
	}
	if got := changes.GetJoined()[0].GetUser(); got != "bob" {
		t.Errorf("changes.Joined[0].User: got %q, want %q", got, "bob")
	}
	if got := changes.GetLeft()[0].GetUser(); got != "ann" {
		t.Errorf("changes.Left[0].User: got %q, want %q", got, "ann")
	}
}
