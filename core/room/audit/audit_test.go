package audit

import (
	"testing"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestLogEvictsOldestRecords(t *testing.T) {
	tx, _ := txntest.New()
	l := New(tx)
	l.Limit = 2
	for _, user := range []string{"a", "b", "c"} {
		l.AddModeration(&rpc.Moderate{Room: "r", Action: protocol.Ban, User: user, Rank: uint32(rpc.Rank_OWNER), Reason: "spam"})
	}
	l = New(tx)
	txntest.Load(t, tx, keyspace.Audit, l.Load)
	if got := l.List(0, 0); len(got) != 2 || got[0].Index != 2 || got[0].Detail != "room r, user b, as owner: spam" {
		t.Errorf("records %v, want those of b and c", got)
	}
}
