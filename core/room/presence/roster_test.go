package presence

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func sessionsOf(users ...string) *rpc.RoomPresence {
	p := &rpc.RoomPresence{Sessions: uint32(len(users))}
	for _, id := range users {
		p.Users = append(p.Users, &rpc.UserPresence{User: id, Sessions: 1})
	}
	return p
}

func TestChangesIgnoreMoveBetweenEdges(t *testing.T) {
	tx, _ := txntest.New()
	r, s := &Roster{}, Scope{Tx: tx}
	r.Set(s, 1, sessionsOf("ann", "bob"))
	r.EndEntry(s, 10)
	r.Leave(s, 1)
	r.Set(s, 2, sessionsOf("ann"))

	changes := r.EndEntry(s, 10)
	if changes.Before != 2 {
		t.Errorf("got %d sessions before the entry, want 2", changes.Before)
	}
	if len(changes.Joined) != 0 {
		t.Errorf("joined: got %+v, want nobody", changes.Joined)
	}
	if want := []Member{{ID: "bob"}}; !slices.Equal(changes.Left, want) {
		t.Errorf("left: got %+v, want %+v", changes.Left, want)
	}
}

func TestRosterDropsNamesAtLimit(t *testing.T) {
	tx, store := txntest.New()
	r, s := &Roster{}, Scope{Tx: tx}
	r.Set(s, 1, sessionsOf("a", "b", "c"))

	if changes := r.EndEntry(s, 2); !changes.NamesDropped {
		t.Error("the names were not dropped")
	}
	if r.Complete() {
		t.Error("the roster claims to be complete")
	}
	if r.Members() != 3 {
		t.Errorf("got %d members, want 3", r.Members())
	}
	if store.Len() != 1 {
		t.Errorf("got %d stored keys, want only the edge's count", store.Len())
	}
}
