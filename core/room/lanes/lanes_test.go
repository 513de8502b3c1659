package lanes

import (
	"testing"

	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestAcceptRequiresNextOrdinal(t *testing.T) {
	tx, _ := txntest.New()
	table, lease := New(tx), &rpc.Lease{TtlMs: 5000}
	for i, tt := range []struct {
		generation, first uint64
		lease             *rpc.Lease
		want              protocol.Code
	}{
		{1, 3, nil, protocol.LaneUnknown},
		{1, 1, lease, protocol.OK},
		{1, 4, nil, protocol.Fenced},
		{1, 3, nil, protocol.OK},
		{2, 1, lease, protocol.OK},
		{1, 5, nil, protocol.Fenced},
	} {
		if _, _, got := table.Accept(EdgeBatch{Edge: 7, Generation: tt.generation, First: tt.first, Commands: 2, Lease: tt.lease}, 0); got != tt.want {
			t.Errorf("batch %d: %v, want %v", i, got, tt.want)
		}
	}
}

func TestExpireLeavesRoomsInOrder(t *testing.T) {
	tx, store := txntest.New()
	table := New(tx)
	l, _, _ := table.Accept(EdgeBatch{Edge: 7, Generation: 1, First: 1, Commands: 1, Lease: &rpc.Lease{TtlMs: 5000}}, 0)
	l.Join("b")
	l.Join("a")
	table.Suspend(l, "a")
	table.WriteDeferred(store)
	tx.Time = table.Due()
	left := ""
	table.Expire(func(_ *Lane, room string) { left += room })
	if tx.Time != 6001 {
		t.Errorf("the lease expires at %d, want 6001", tx.Time)
	}
	if left != "ab" {
		t.Errorf("the edge has left the rooms %q, want a and then b", left)
	}
	if store.Len() != 0 {
		t.Errorf("%d keys remain, want 0", store.Len())
	}
}
