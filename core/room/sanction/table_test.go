package sanction

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type recorder struct{ given []bool }

func (*recorder) ModerationChanged(string, *rpc.ModerationState, bool) {}

func (r *recorder) SanctionChanged(_ string, _ *rpc.Sanction, given bool, _, _ string) {
	r.given = append(r.given, given)
}

func TestMuteRespectsRankAndExpires(t *testing.T) {
	tx, store := txntest.New()
	seen := &recorder{}
	table := New(tx, seen)
	table.Impose(&rpc.Moderate{Room: "r", Action: protocol.Mute, User: "ann", Rank: uint32(rpc.Rank_OWNER), DurationMs: 500})
	if _, code := table.Lift(&rpc.Moderate{Room: "r", Action: protocol.Unmute, User: "ann", Rank: uint32(rpc.Rank_MODERATOR)}); code != protocol.Forbidden {
		t.Errorf("a moderator lifts an owner's mute: %v", code)
	}
	if x, left := table.Find(table.State("r"), &rpc.PublishView{User: []byte("ann")}); Refusal(x) != protocol.Muted || left != 500 {
		t.Errorf("sanction %v for %d ms, want a mute for 500", x, left)
	}
	tx.Time = table.Due()
	table.ExpireDue()
	if table.State("r") != nil || store.Len() != 0 || !slices.Equal(seen.given, []bool{true, false}) {
		t.Errorf("after the expiry: %d keys, changes %v", store.Len(), seen.given)
	}
}
