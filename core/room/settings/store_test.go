package settings

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

type recorder struct{ fields []string }

func (r *recorder) SettingsChanged(_ string, _ *rpc.RoomSettings, _ string, fields []string) {
	r.fields = fields
}

func TestUnpinKeepsDigest(t *testing.T) {
	tx, store := txntest.New()
	seen := &recorder{}
	s := New(tx, seen)
	pin := &wire.Message{Seq: 1, Sender: "ann"}
	m := &rpc.Moderate{Message: pin, Configure: &wire.Configure{Set: &wire.Settings{Raid: true, Pinned: pin}}}
	change, code := s.Plan(m, s.Get("r"), 0, 1)
	if code != protocol.OK {
		t.Fatal(code)
	}
	s.Set("r", s.Get("r"), change.Next, "bob", change.Fields)
	before, _ := s.Digest("r")
	s.UnpinAll("ann", "*")
	got, err := Read(store, "r")
	if err != nil || got.Settings.Pinned != nil || before == 0 || got.Digest != before || !slices.Equal(seen.fields, []string{"pinned"}) {
		t.Errorf("settings %v, changed %v, error %v; want no pin and the digest %d", got, seen.fields, err, before)
	}
}
