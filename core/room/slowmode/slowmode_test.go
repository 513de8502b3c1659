package slowmode

import (
	"testing"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestCooldownSurvivesRestart(t *testing.T) {
	tx, store := txntest.New()
	ann := rpc.UserInRoom("r", "ann")
	New(tx).Begin(ann, 5000)
	table := New(tx)
	txntest.Load(t, tx, keyspace.Cooldown, table.Load)
	tx.Time += 1000
	for interval, want := range map[int64]int64{500: 0, 2000: 1000, 5000: 4000, 9000: 4000} {
		if got := table.Wait(ann, interval); got != want {
			t.Errorf("wait %d with the interval %d, want %d", got, interval, want)
		}
	}
	tx.Time = table.Due()
	table.Expire()
	if store.Len() != 0 || table.Due() != txn.Never {
		t.Error("the cooldown has not expired")
	}
}
