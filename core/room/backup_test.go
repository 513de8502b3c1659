package room_test

import (
	"errors"
	"testing"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A kind with a wrong class in kinds.go is silently left out of a backup of the settings.
func TestSettingsBackupKeepsModeration(t *testing.T) {
	s := newSite(t)
	patterns := &rpc.PatternSanctions{Version: 2, Sanctions: []*rpc.Sanction{{User: "troll", Action: protocol.Ban, Rooms: "*"}}}
	s.must(s.now, fromLeader(policies(3, bigRate()), encode(&rpc.Command{Op: &rpc.Command_PatternSanctions{PatternSanctions: patterns}})))
	s.say(protocol.OK, "ann", "welcome", 0)
	s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Set: &wire.Settings{SlowModeMs: 5000, Pinned: &wire.Message{Seq: 1}, Words: []string{"coins"}}})
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Ban, User: "eve"})
	audit := len(s.Audit(0, 0))

	r := newReplica()
	r.index = 1000
	x := &room.Restore{ID: 1, Store: &r.store, Index: r.index, NewerSettings: true}
	if err := errors.Join(room.EachSetting(&s.store, x.AddSetting), x.Finish(nil, nil)); err != nil {
		t.Fatal(err)
	}
	r.reload(t)
	s.replica = r

	if r.Level() != rpc.Level || r.PoliciesVersion() != 3 || r.PatternsVersion() != 2 || len(r.Audit(0, 0)) != audit || r.Len() != 0 {
		t.Errorf("level %d, policies %d, patterns %d, %d of %d audit records, %d rooms",
			r.Level(), r.PoliciesVersion(), r.PatternsVersion(), len(r.Audit(0, 0)), audit, r.Len())
	}
	if got := s.settings(); got.SlowModeMs != 5000 || got.GetPinned().GetText() != "welcome" {
		t.Errorf("settings: %v", got)
	}
	digest := s.say(protocol.SettingsChanged, "eve", "hi", 0).Settings.Digest
	s.say(protocol.Banned, "eve", "hi", digest)
	s.must(s.now, fromLeader(eraseName("ann", "*")))
	if s.stores("welcome") { // needs the index of pins
		t.Error("the pinned message of an erased user is still stored")
	}
}
