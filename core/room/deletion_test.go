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
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

func (s *site) deleteRoom() *rpc.RoomDeletion {
	s.t.Helper()
	s.wait(10)
	return s.do(protocol.OK, "shop", rpc.Rank_BACK_END, &rpc.Moderate{Action: rpc.ActionDeleteRoom, Reason: "removed"}).Deletion
}

// fillTrack leaves a text in the history, in the pin and in the review queue.
func (s *site) fillTrack(text string) {
	s.t.Helper()
	s.pin(s.comment(protocol.OK, "ann", text, &wire.Danmaku{}).Seq)
	s.hold(protocol.OK, "eve", text, text)
}

func (s *site) wantTrack(want string) {
	s.t.Helper()
	var held []string
	for _, item := range s.queue("") {
		held = append(held, item.Message.Text)
	}
	if got := fmt.Sprintf("%v %v pin=%s", s.shown(), held, s.settings().GetPinned().GetText()); got != want {
		s.t.Errorf("comments, queue and pin are %.200q, want %q", got, want)
	}
	if err := errors.Join(s.Verify(&s.store), s.Check(&s.store)); err != nil {
		s.t.Error(err)
	}
}

func (s *site) restoreWith(deletions ...*rpc.RoomDeletion) (_ *site, deleted int) {
	s.t.Helper()
	r := newReplica()
	r.index = s.index + 1000
	x := &room.Restore{ID: 1, Store: &r.store, Index: r.index, OldIndex: s.index}
	if err := errors.Join(machine.All(&s.store, x.AddHistory), x.Finish(nil, deletions)); err != nil {
		s.t.Fatal(err)
	}
	r.reload(s.t)
	return &site{replica: r, t: s.t, now: s.now, generation: s.generation}, x.Deleted
}

func TestDeleteLargeTrackLeavesNothing(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn})
	s.importAll(10_000, func(i int) uint32 { return uint32(i) }, "secret")
	s.wait(hourMS)
	s.fillTrack("secret")
	s.decide(protocol.OK, "mia", protocol.Deny, s.hold(protocol.OK, "eve", "other", "secret"))
	copied, epoch := s.message(1)
	if !strings.Contains(s.events("w"), "secret") {
		t.Fatal("no event with the text is waiting")
	}
	if d := s.deleteRoom(); d.Messages != 10_001 || !d.Found {
		t.Errorf("deleted %v", d)
	}
	s.restart()
	s.wantTrack("[] [] pin=")
	if events := s.events("w"); strings.Contains(events, "secret") || !strings.Contains(events, rpc.EventMessagePurged) {
		t.Errorf("the events are %.500s", events)
	}
	s.do(protocol.NotFound, "bob", rpc.Rank_MEMBER, &rpc.Moderate{Action: protocol.Report, Seq: 1, Message: copied, Epoch: epoch})
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Ban, User: "ann", Purge: true})
	audited := len(s.Audit(0, 0))
	if d := s.deleteRoom(); d.Messages != 0 || s.head() != 10_002 || len(s.Audit(0, 0)) != audited {
		t.Errorf("a retry deleted %v, and the head is %d", d, s.head())
	}
	s.wait(3 * wallMS)
	if s.Len() != 0 || s.stores("secret") || s.Moderation("live").Len() != 1 {
		t.Errorf("%d rooms and %d sanctions remain; the text is stored: %t", s.Len(), s.Moderation("live").Len(), s.stores("secret"))
	}
}

func TestDeletedTrackCanBeUsedAgain(t *testing.T) {
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn, QuotaMessages: 3, RetainMessages: 1})
	old := comment("live", "ann", "key", "old", &wire.Danmaku{}, 0)
	s.send(protocol.OK, old)
	s.importAll(2, func(i int) uint32 { return uint32(i) }, "old")
	s.deleteRoom()
	if !s.send(protocol.OK, old).Duplicate {
		t.Error("a retried publish was stored again")
	}
	s.wait(130_000)
	s.importAll(2, func(i int) uint32 { return uint32(i) }, "new")
	s.wait(3 * wallMS)
	s.wantTrack("[new0 new1] [] pin=")
}

// Core repeats the command if the leader changes before it has answered.
func TestRepeatedDeletionKeepsNewerContent(t *testing.T) {
	for name, rank := range map[string]rpc.Rank{"operator": rpc.Rank_OPERATOR, "back end": rpc.Rank_BACK_END} {
		t.Run(name, func(t *testing.T) {
			s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn})
			deleteAs := func(requestID uint64) *rpc.RoomDeletion {
				return s.do(protocol.OK, "shop", rank, &rpc.Moderate{Action: rpc.ActionDeleteRoom, RequestId: requestID}).Deletion
			}
			s.fillTrack("old")
			first := deleteAs(7)
			s.wait(1000)
			s.fillTrack("new")
			s.restart()

			second := deleteAs(7)

			s.wantTrack("[new] [new] pin=new")

			// With a later time in the record, a restore would remove the newer messages.
			first.Messages = 0
			if !proto.Equal(second, first) {
				t.Errorf("the retry's record is %v, want %v", second, first)
			}

			deleteAs(8)
			s.wantTrack("[] [] pin=")
		})
	}
}

// Replicas of the previous release ignore the id, and all replicas must store the same.
func TestDeletionIgnoresRequestIDBelowItsLevel(t *testing.T) {
	s := &site{replica: newReplica(), t: t, now: 1000}
	s.must(s.now, fromLeader(raiseLevel(rpc.LevelDeleteOnce-1)))
	s.setPolicy(&rpc.Policy{Track: rpc.TrackOn})

	for _, text := range []string{"old", "new"} {
		s.fillTrack(text)
		s.do(protocol.OK, "shop", rpc.Rank_BACK_END, &rpc.Moderate{Action: rpc.ActionDeleteRoom, RequestId: 7})
		s.wantTrack("[] [] pin=")
	}
}

func TestRejectedDeletionChangesNothing(t *testing.T) {
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn})
	s.fillTrack("old")
	s.do(protocol.Forbidden, "olga", rpc.Rank_OWNER, &rpc.Moderate{Action: rpc.ActionDeleteRoom})
	s.do(protocol.Expired, "op", rpc.Rank_OPERATOR, &rpc.Moderate{Action: rpc.ActionDeleteRoom, DeadlineMs: s.now - 1})
	s.wantTrack("[old] [old] pin=old")
}

func TestRestoreDeletesOnlyOlderContent(t *testing.T) {
	s := &site{replica: newReplica(), t: t, now: 1000}
	s.must(s.now, fromLeader(raiseLevel(rpc.LevelDeleteRoom-1)))
	s.setPolicy(&rpc.Policy{Track: rpc.TrackOn})
	s.fillTrack("old")
	s.do(protocol.BadArgument, "op", rpc.Rank_OPERATOR, &rpc.Moderate{Action: rpc.ActionDeleteRoom})
	before, _ := s.restoreWith()
	s.must(s.now, fromLeader(raiseLevel(rpc.LevelDeleteRoom)))
	record := s.deleteRoom()
	recreated, _ := s.restoreWith()
	recreated.wait(3 * wallMS)
	missed, _ := before.restoreWith()
	missed.wait(1000)
	for _, used := range []*site{s, recreated, missed} {
		used.fillTrack("new")
	}
	fastWallClock := &rpc.RoomDeletion{Room: "live", ShardTimeMs: record.ShardTimeMs, TimeMs: 9 * wallMS}
	fastShard := &rpc.RoomDeletion{Room: "live", ShardTimeMs: 9 * wallMS, TimeMs: record.TimeMs}
	if got, _ := recreated.restoreWith(fastWallClock, fastShard); !slices.Equal(got.shown(), []string{"new"}) {
		t.Errorf("after a wrong clock, the track has %q", got.shown())
	}
	for name, c := range map[string]struct {
		backup  *site
		deleted int
		want    string
	}{
		"from before the upgrade":      {before, 1, "[] [] pin="},
		"written in the same ms":       {s, 0, "[new] [new] pin=new"},
		"dropped and created again":    {recreated, 0, "[new] [new] pin=new"},
		"an earlier restore missed it": {missed, 1, "[new] [new] pin=new"},
	} {
		t.Run(name, func(t *testing.T) {
			c.backup.t = t
			got, deleted := c.backup.restoreWith(record, record)
			got.wantTrack(c.want)
			if deleted != c.deleted {
				t.Errorf("%d deletions were repeated, want %d", deleted, c.deleted)
			}
		})
	}
}

// The deletion has removed what the erasure was about, although its blocks are still stored.
func TestRestoreKeepsWhatAnErasedUserWroteAfterADeletion(t *testing.T) {
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn})
	s.comment(protocol.OK, "ann", "old", &wire.Danmaku{})
	s.deleteRoom()
	erasure := &rpc.Erasure{User: "ann", Rooms: "*", TimeMs: s.WallTimeMS()}
	s.wait(10)
	s.comment(protocol.OK, "ann", "new", &wire.Danmaku{})

	r := newReplica()
	r.index = s.index + 1000
	x := &room.Restore{ID: 1, Store: &r.store, Index: r.index, OldIndex: s.index}
	if err := errors.Join(machine.All(&s.store, x.AddHistory), x.Finish([]*rpc.Erasure{erasure}, nil)); err != nil {
		t.Fatal(err)
	}
	r.reload(t)

	restored := &site{replica: r, t: t, now: s.now, generation: s.generation}
	restored.wantTrack("[new] [] pin=")
}
