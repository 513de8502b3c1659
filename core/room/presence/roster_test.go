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
	if c := r.EndEntry(s, 10); c.Before != 2 || len(c.Joined) != 0 || !slices.Equal(c.Left, []Member{{ID: "bob"}}) {
		t.Errorf("changes %+v, want only that bob has left", c)
	}
}

func TestRosterDropsNamesAtLimit(t *testing.T) {
	tx, store := txntest.New()
	r, s := &Roster{}, Scope{Tx: tx}
	r.Set(s, 1, sessionsOf("a", "b", "c"))
	if c := r.EndEntry(s, 2); !c.NamesDropped || r.Complete() || r.Members() != 3 || store.Len() != 1 {
		t.Errorf("changes %+v, %d members, %d keys; want only a count of 3", c, r.Members(), store.Len())
	}
}
