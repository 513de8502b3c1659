package room_test

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func (s *site) report(reporter string, seq uint64) {
	s.t.Helper()
	s.do(protocol.OK, reporter, rpc.Rank_MEMBER, &rpc.Moderate{Action: protocol.Report, Seq: seq})
}

// muteElsewhere mutes a user in a room other than the site's.
func (s *site) muteElsewhere(user, name string, durationMS uint64) {
	s.t.Helper()
	mute := &rpc.Moderate{Room: "other", Actor: "mia", Rank: uint32(rpc.Rank_MODERATOR), Action: protocol.Mute, User: user, UserName: name, DurationMs: durationMS}
	s.result(protocol.OK, s.must(s.now, fromLeader(moderate(mute))))
}

// erase does what core does for an erasure, and returns control's record of it.
func (s *site) erase(user string) *rpc.Erasure {
	s.t.Helper()
	s.wait(10)
	record := &rpc.Erasure{User: user, Rooms: "*", TimeMs: s.WallTimeMS()}
	s.do(protocol.OK, "olga", rpc.Rank_OPERATOR, &rpc.Moderate{Action: protocol.Purge, User: user, Erasure: true})
	s.lead(protocol.OK, encode(&rpc.Command{Op: &rpc.Command_EraseName{EraseName: &rpc.EraseName{User: user, Rooms: "*"}}}))
	s.wait(10)
	return record
}

// wantWaiting checks the texts of the items that wait for review.
func (s *site) wantWaiting(want ...string) {
	s.t.Helper()
	var got []string
	for _, item := range s.queue(protocol.StateWaiting) {
		got = append(got, item.Message.Text)
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("the review queue has %q, want %q", got, want)
	}
}

func TestRepeatedErasureKeepsLaterCopies(t *testing.T) {
	s := siteAt(t, rpc.Level)
	s.say(protocol.OK, "troll", "old", 0)
	s.muteElsewhere("troll", "Before", 60_000)

	// The erasure is interrupted before it reaches the mute's name, so the restore has to repeat it.
	s.wait(10)
	erasure := &rpc.Erasure{User: "troll", Rooms: "*", TimeMs: s.WallTimeMS()}
	s.do(protocol.OK, "olga", rpc.Rank_OPERATOR, &rpc.Moderate{Action: protocol.Purge, User: "troll", Erasure: true})
	s.wait(10)

	seq := s.say(protocol.OK, "troll", "new", 0).Seq
	s.pin(seq)
	s.report("bob", seq)
	s.hold(protocol.OK, "troll", "k", "held")
	s.muteElsewhere("troll", "", 90_000)
	s.banTroll("After", 0)

	restored := s.backUp().withSettingsOf(s, erasure)

	restored.wantWaiting("new", "held")
	if got := restored.settings().GetPinned().GetText(); got != "new" {
		t.Errorf("the pin is %q, want the message from after the erasure", got)
	}
	restored.wantTrollNamed("After")
	if restored.stores("Before") {
		t.Error("the store still has the name that the second mute has taken over from the first")
	}
}

func TestRepeatedErasureRemovesEarlierCopies(t *testing.T) {
	for _, hasTime := range []bool{true, false} {
		s := siteAt(t, rpc.Level)
		s.fillChat("private")
		s.report("bob", 1)
		s.hold(protocol.OK, "ann", "k", "held")
		backup := s.backUp()
		erasure := s.erase("ann")
		if !hasTime {
			erasure.TimeMs = 0
		}

		restored := backup.withSettingsOf(backup, erasure)

		restored.wantWaiting()
		if pin := restored.settings().GetPinned(); pin != nil {
			t.Errorf("the erasure %v has left the pin %v", erasure, pin)
		}
	}
}

func TestRepeatedPurgeKeepsLaterPin(t *testing.T) {
	s := siteAt(t, rpc.Level)
	s.fillChat("old")
	s.hold(protocol.OK, "ann", "k", "held")
	backup := s.backUp()
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Purge, User: "ann"})
	s.fillChat("new")

	restored := backup.withSettingsOf(s)

	restored.wantWaiting()
	if got := restored.settings().GetPinned().GetText(); got != "new" {
		t.Errorf("the pin is %q, want the message from after the purge", got)
	}
}

// Neither an erasure of the reporter nor a retraction by the author ends a report.
func TestRepeatedRemovalsDecideNoReports(t *testing.T) {
	s := siteAt(t, rpc.Level)
	s.report("bob", s.say(protocol.OK, "ann", "first", 0).Seq)
	s.report("cat", s.say(protocol.OK, "ann", "second", 0).Seq)
	s.say(protocol.OK, "bob", "hello", 0)
	backup := s.backUp()
	erasure := s.erase("bob")
	s.do(protocol.OK, "ann", rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionRetractOwn, Seq: 2})
	s.wantWaiting("first", "second")

	backup.withSettingsOf(s, erasure).wantWaiting("first", "second")
}
