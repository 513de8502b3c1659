package room_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

func (s *site) clearRoom() *rpc.RoomDeletion {
	s.t.Helper()
	s.wait(10)
	return s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Clear}).Deletion
}

// fillChat leaves a text in the history and in the pin.
func (s *site) fillChat(text string) {
	s.t.Helper()
	s.pin(s.say(protocol.OK, "ann", text, 0).Seq)
}

func (s *site) wantChat(want string) {
	s.t.Helper()
	info, _ := s.Info("live")
	page, err := msglog.History(&s.store, info.View, 0, 0, 0, false)
	if err != nil {
		s.t.Fatal(err)
	}

	if got := fmt.Sprintf("%s pin=%s", describeRecords(page.Records), s.settings().GetPinned().GetText()); got != want {
		s.t.Errorf("history and pin are %q, want %q", got, want)
	}
	if err := errors.Join(s.Verify(&s.store), s.Check(&s.store)); err != nil {
		s.t.Error(err)
	}
}

func TestClearKeepsSettingsAndReviewQueue(t *testing.T) {
	s := newSite(t)
	s.fillChat("secret")
	s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Set: &wire.Settings{Data: []byte("theme")}})
	report := s.do(protocol.OK, "bob", rpc.Rank_MEMBER, &rpc.Moderate{Action: protocol.Report, Seq: 1}).Item
	held := s.hold(protocol.OK, "eve", "k", "waiting")
	copied, epoch := s.message(1)

	s.clearRoom()

	s.wantChat("2:mia:[retracts 2][purge *][cleared] pin=")
	if got := string(s.settings().GetData()); got != "theme" {
		t.Errorf("the setting data is %q, want it unchanged", got)
	}
	if events := s.events("w"); strings.Contains(events, "secret") || strings.Contains(events, rpc.EventMessagePurged) {
		t.Errorf("the events have the text or a purge:\n%s", events)
	}

	// A pin that was on its way does not bring the text back.
	late := &wire.Configure{Set: &wire.Settings{Pinned: &wire.Message{Seq: 1}}}
	s.do(protocol.NotFound, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: rpc.ActionConfigure, Configure: late, Message: copied, Epoch: epoch})

	s.decide(protocol.OK, "mia", protocol.Approve, held)
	s.decide(protocol.OK, "mia", protocol.Deny, report)
	s.wantChat("2:mia:[retracts 2][purge *][cleared] 3:eve:waiting 4:mia:[retracts 1] pin=")
}

// Without its own notice, the deletion would not reach the sites' archives.
func TestClearedRoomCanBeDeleted(t *testing.T) {
	s := newSite(t)
	s.fillChat("old")
	s.clearRoom()
	s.restart()

	s.deleteRoom()

	s.wantChat("3:shop:removed[retracts 3][purge *] pin=")
	if events := s.events("w"); strings.Count(events, rpc.EventMessagePurged) != 1 || strings.Count(events, rpc.EventRoomCleared) != 1 {
		t.Errorf("want one purge and one clearing:\n%s", events)
	}
}

func TestRestoreRepeatsClearing(t *testing.T) {
	s := &site{replica: newReplica(), t: t, now: 1000}
	s.must(s.now, fromLeader(raiseLevel(rpc.LevelClear-1)))
	s.fillChat("old")
	s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Set: &wire.Settings{Data: []byte("theme")}})
	before, _ := s.restoreWith()

	s.must(s.now, fromLeader(raiseLevel(rpc.LevelClear)))
	record := s.clearRoom()
	s.fillChat("new")

	missed, _ := before.restoreWith()
	missed.wait(1000)
	missed.fillChat("new")

	for name, c := range map[string]struct {
		backup *site
		want   string
	}{
		"from before the upgrade":      {before, "2:restore:[retracts 2][purge *][cleared] pin="},
		"written in the same ms":       {s, "2:mia:[retracts 2][purge *][cleared] 3:ann:new pin=new"},
		"an earlier restore missed it": {missed, "2:ann:new pin=new"},
	} {
		t.Run(name, func(t *testing.T) {
			c.backup.t = t
			got, _ := c.backup.restoreWith(record, record)

			got.wantChat(c.want)
			if data := string(got.settings().GetData()); data != "theme" {
				t.Errorf("the setting data is %q, want it unchanged", data)
			}
		})
	}
}
