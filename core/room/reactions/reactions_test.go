package reactions

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn/txntest"
)

func TestAdvanceEvictsSilentEdge(t *testing.T) {
	tx, _ := txntest.New()
	c := New(tx, 2)
	for _, edge := range []uint64{3, 2, 1} {
		tx.Index++
		c.Advance(edge, 10)
	}
	c = New(tx, 2)
	txntest.Load(t, tx, keyspace.Reacted, c.Load)
	if got := []bool{c.Advance(2, 10), c.Advance(1, 11), c.Advance(3, 10)}; !slices.Equal(got, []bool{false, true, true}) {
		t.Errorf("a duplicate, a new command and an evicted edge are counted: %v", got)
	}
}
