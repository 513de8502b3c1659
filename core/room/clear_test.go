package room_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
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

// read describes the history, as a viewer gets it or as the other readers do.
func (s *site) read(forViewer bool) string {
	s.t.Helper()
	info, _ := s.Info("live")
	page := msglog.Read(&s.store, info.View, &rpc.HistoryRequest{ForViewer: forViewer}, 0, 0)
	if page.Code != 0 {
		s.t.Fatal(protocol.Code(page.Code))
	}
	return describeRecords(page.Records)
}

// wantChat checks what viewers see.
func (s *site) wantChat(want string) {
	s.t.Helper()
	if got := fmt.Sprintf("%s pin=%s", s.read(true), s.settings().GetPinned().GetText()); got != want {
		s.t.Errorf("history and pin are %q, want %q", got, want)
	}
	if err := errors.Join(s.Verify(&s.store), s.Check(&s.store)); err != nil {
		s.t.Error(err)
	}
}

// wantRecords checks what an export gets.
func (s *site) wantRecords(want string) {
	s.t.Helper()
	if got := s.read(false); got != want {
		s.t.Errorf("the whole history is %q, want %q", got, want)
	}
}

// withSettingsOf restores the history of a site, with the settings of a later state.
func (s *site) withSettingsOf(newer *site, erasures ...*rpc.Erasure) *site {
	s.t.Helper()
	r := newReplica()
	r.index = newer.index + 1000
	restore := &room.Restore{ID: 1, Store: &r.store, Index: r.index, OldIndex: s.index, NewerSettings: true, NowMS: newer.now}
	err := errors.Join(machine.All(&s.store, restore.AddHistory), r.store.Commit(), room.EachSetting(&newer.store, restore.AddSetting), r.store.Commit())
	if err = errors.Join(err, restore.Finish(erasures, nil)); err != nil {
		s.t.Fatal(err)
	}
	r.reload(s.t)
	return &site{replica: r, t: s.t, now: newer.now, generation: newer.generation}
}

// backUp returns a copy of a site.
func (s *site) backUp() *site {
	s.t.Helper()
	r := newReplica()
	r.index = s.index
	if err := errors.Join(machine.All(&s.store, r.store.Put), r.store.Commit()); err != nil {
		s.t.Fatal(err)
	}
	r.reload(s.t)
	return &site{replica: r, t: s.t, now: s.now, generation: s.generation}
}

func TestClearHidesAndDeletesNothing(t *testing.T) {
	for name, policy := range map[string]*rpc.Policy{"a chat": {Pattern: "*"}, "a room that is kept forever": {Pattern: "*", Keep: rpc.KeepForever}} {
		t.Run(name, func(t *testing.T) {
			s := siteAt(t, rpc.Level, policy)
			s.fillChat("evidence")

			if record := s.clearRoom(); record != nil {
				t.Errorf("the result has the deletion %v, want none", record)
			}

			s.wait(2 * hourMS) // texts that are removed from a kept room are overwritten by then
			s.restart()
			s.wantChat("2:mia:[retracts 2][purge *][cleared] pin=")
			s.wantRecords("1:ann:evidence 2:mia:[retracts 2][purge *][cleared]")
		})
	}
}

func TestRemovalsWorkBelowTheFloor(t *testing.T) {
	moderate := func(m *rpc.Moderate) func(*site) {
		return func(s *site) { s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, m) }
	}

	for name, remove := range map[string]func(*site){
		"retraction": moderate(&rpc.Moderate{Action: protocol.Retract, Seq: 1}),
		"purge":      moderate(&rpc.Moderate{Action: protocol.Purge, User: "ann"}),
		"deletion":   func(s *site) { s.deleteRoom() },
		"retention": func(s *site) {
			s.wait(wallMS + hourMS)
			s.say(protocol.OK, "bob", "hello", 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := siteAt(t, rpc.Level)
			s.say(protocol.OK, "ann", "secret", 0)
			s.clearRoom()

			remove(s)

			if got := s.read(false); strings.Contains(got, "secret") {
				t.Errorf("the whole history is %q, want no text", got)
			}
		})
	}
}

func TestFloorEndsWithItsRoom(t *testing.T) {
	s := siteAt(t, rpc.Level)
	s.say(protocol.OK, "ann", "old", 0)
	s.clearRoom()

	s.wait(3 * wallMS)
	s.say(protocol.OK, "ann", "new", 0)
	s.restart() // fails if the store has the floor of a room that is gone

	s.wantChat("1:ann:new pin=")
}

func TestClearKeepsLockedPin(t *testing.T) {
	s := newSite(t)
	s.fillChat("a warning")
	s.do(protocol.OK, "sam", rpc.Rank_OPERATOR, &rpc.Moderate{Action: rpc.ActionConfigure, Configure: &wire.Configure{}, Locks: &rpc.Locks{Settings: []string{"pinned"}}})

	s.clearRoom()

	s.wantChat("2:mia:[retracts 2][purge *][cleared] pin=a warning")
}

func TestTrackCannotBeCleared(t *testing.T) {
	s := siteAt(t, rpc.Level, &rpc.Policy{Pattern: "*", Track: rpc.TrackOn})
	s.do(protocol.Forbidden, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Clear})
}

func TestRestoreRepeatsFloorFromSettings(t *testing.T) {
	s := siteAt(t, rpc.LevelClear)
	s.fillChat("old")
	beforeUpgrade := s.backUp()
	s.must(s.now, fromLeader(raiseLevel(addition.LevelFloor)))
	s.clearRoom()
	afterClear := s.backUp()
	s.fillChat("new")

	restored := beforeUpgrade.withSettingsOf(s)
	restored.wantChat("2:restore:[retracts 2][purge *][cleared] pin=new")
	restored.wantRecords("1:ann:old 2:restore:[retracts 2][purge *][cleared]")

	afterClear.withSettingsOf(s).wantChat("2:mia:[retracts 2][purge *][cleared] pin=new")
	s.backUp().withSettingsOf(s).wantChat("2:mia:[retracts 2][purge *][cleared] 3:ann:new pin=new")
}

// The level may rise between two attempts. The first one has deleted, so restores must learn of it.
func TestRetryOfLevel5ClearHasItsRecord(t *testing.T) {
	s := siteAt(t, rpc.LevelClear)
	s.fillChat("old")
	first := s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Clear, RequestId: 7})
	s.wait(1000)
	s.must(s.now, fromLeader(raiseLevel(addition.LevelFloor)))

	second := s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Clear, RequestId: 7})

	// With a later time in the record, a restore would remove newer messages.
	first.Deletion.Messages = 0
	if !proto.Equal(second.Deletion, first.Deletion) {
		t.Errorf("the retry's record is %v, want %v", second.Deletion, first.Deletion)
	}
	s.wantRecords("2:mia:[retracts 2][purge *][cleared]")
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
	if events := s.events("w"); strings.Contains(events, rpc.EventMessagePurged) {
		t.Errorf("the events have a purge:\n%s", events)
	}

	// A pin that was on its way does not bring the text back.
	late := &wire.Configure{Set: &wire.Settings{Pinned: &wire.Message{Seq: 1}}}
	s.do(protocol.NotFound, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: rpc.ActionConfigure, Configure: late, Message: copied, Epoch: epoch})

	s.decide(protocol.OK, "mia", protocol.Approve, held)
	s.decide(protocol.OK, "mia", protocol.Deny, report)
	s.wantChat("2:mia:[retracts 2][purge *][cleared] 3:eve:waiting 4:mia:[retracts 1] pin=")
}

// Core repeats the command if the leader changes before it has answered.
func TestRepeatedClearKeepsNewerMessages(t *testing.T) {
	s := newSite(t)
	clearAs := func(requestID uint64) *rpc.Result {
		return s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Clear, RequestId: requestID})
	}
	s.fillChat("old")
	first := clearAs(7)
	s.wait(1000)
	s.fillChat("new")
	s.restart()

	second := clearAs(7)

	s.wantChat("2:mia:[retracts 2][purge *][cleared] 3:ann:new pin=new")
	if second.Seq != first.Seq {
		t.Errorf("the retry has seq %d, want %d", second.Seq, first.Seq)
	}

	clearAs(8)
	s.wantChat("4:mia:[retracts 4][purge *][cleared] pin=")
}

// An archive must end up with the same messages, however far behind its webhook is when the room is cleared.
func TestWaitingEventsAfterClearing(t *testing.T) {
	purgeEve := func(s *site) {
		s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Mute, User: "eve", Purge: true})
	}
	eraseEveInRestore := func(s *site) {
		r := newReplica()
		r.index = s.index + 1000
		restore := &room.Restore{ID: 1, Store: &r.store, Index: r.index, OldIndex: s.index}
		err := errors.Join(machine.All(&s.store, restore.AddHistory), restore.Finish([]*rpc.Erasure{{User: "eve", Rooms: "*"}}, nil))
		if err != nil {
			s.t.Fatal(err)
		}
		r.reload(s.t)
		s.replica = r
	}

	for name, c := range map[string]struct {
		then       func(*site)
		wantTexts  []string
		wantPurges int
	}{
		"keep their texts":             {(*site).restart, []string{"hello", "spam"}, 0},
		"lose those of a purged user":  {purgeEve, []string{"hello"}, 1},
		"lose those of an erased user": {eraseEveInRestore, []string{"hello"}, 1},
		"lose all in a deletion":       {func(s *site) { s.deleteRoom() }, nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.say(protocol.OK, "ann", "hello", 0)
			s.say(protocol.OK, "eve", "spam", 0)
			s.clearRoom()

			c.then(s)

			events := s.events("w")
			for _, text := range []string{"hello", "spam"} {
				if got, want := strings.Contains(events, text), slices.Contains(c.wantTexts, text); got != want {
					t.Errorf("the events have %q: %t, want %t:\n%s", text, got, want, events)
				}
			}
			if got := strings.Count(events, rpc.EventMessagePurged); got != c.wantPurges {
				t.Errorf("got %d purges, want %d:\n%s", got, c.wantPurges, events)
			}
			if err := errors.Join(s.Verify(&s.store), s.Check(&s.store)); err != nil {
				t.Error(err)
			}
		})
	}
}

// An erasure purges only the rooms in which it finds the user.
func TestErasureFindsClearedMessagesThatWaitForWebhooks(t *testing.T) {
	s := newSite(t)
	s.say(protocol.OK, "eve", "private", 0)
	s.clearRoom()

	info, _ := s.Info("live")
	if found, err := msglog.Wrote(&s.store, info.View, "eve", nil); !found || err != nil {
		t.Errorf("got %t, %v; want the message to be found", found, err)
	}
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

func TestRestoreRepeatsLevel5Clearing(t *testing.T) {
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
			if whole := got.read(false); strings.Contains(whole, "old") {
				t.Errorf("the whole history is %q, want the old text deleted", whole)
			}
			if data := string(got.settings().GetData()); data != "theme" {
				t.Errorf("the setting data is %q, want it unchanged", data)
			}
		})
	}
}
