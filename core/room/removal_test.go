package room_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// siteAt returns a site with a level and policies, and without webhooks, which would keep its blocks.
func siteAt(t *testing.T, level uint32, table ...*rpc.Policy) *site {
	s := &site{replica: newReplica(), t: t, now: 1000}
	s.must(s.now, fromLeader(raiseLevel(level), policies(1, table...)))
	return s
}

// fromEdge applies commands of an edge in one entry.
func (s *site) fromEdge(commands ...[]byte) *room.Effects {
	s.generation++
	return s.must(s.now, fromEdge(laneAt{edge: 1, generation: s.generation, first: 1}, append([][]byte{lease("e", 1000)}, commands...)...))
}

func publishWithRank(user, key string, rank rpc.Rank, service bool) []byte {
	return rpc.EncodePublish("live", 0, &rpc.PublishContent{User: user, Key: []byte(key), Text: []byte("hi"), Rank: uint32(rank), Service: service, UserIsService: service})
}

func (s *site) last() *wire.Message {
	m, _ := s.message(s.head())
	return m
}

func (s *site) verify() {
	s.t.Helper()
	if err := s.Verify(&s.store); err != nil {
		s.t.Fatal(err)
	}
	s.restart()
}

func TestRetractBehindTheHistory(t *testing.T) {
	for name, waitMS := range map[string]int64{"block stored": 0, "block deleted": hourMS} {
		t.Run(name, func(t *testing.T) {
			s := siteAt(t, rpc.Level, &rpc.Policy{Pattern: "*", RetainMessages: 2})
			s.say(protocol.OK, "eve", "one", 0)
			s.say(protocol.OK, "eve", "two", 0)
			item := s.do(protocol.OK, "bob", rpc.Rank_MEMBER, &rpc.Moderate{Action: protocol.Report, Seq: 2}).Item
			for range 3 {
				s.say(protocol.OK, "ann", "chat", 0)
			}
			s.wait(waitMS)
			for range 2 {
				res := s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 1})
				if res.Seq != 6 || s.head() != 6 || s.last().Retracts != 1 {
					t.Fatalf("result %v, last message %v", res, s.last())
				}
				s.verify()
			}
			s.decide(protocol.OK, "mia", protocol.Deny, item)
			if s.last().Retracts != 2 {
				t.Errorf("after the denial, the last message is %v", s.last())
			}
			other, own := protocol.Forbidden, protocol.OK
			if waitMS > 0 { // nothing proves who the author is
				other, own = protocol.Trimmed, protocol.Trimmed
			}
			s.do(other, "eve", rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionRetractOwn, Seq: 3})
			s.do(own, "ann", rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionRetractOwn, Seq: 3})
			s.wait(hourMS)
			s.verify()
		})
	}
}

func TestLevel3ModeratesAsReleased(t *testing.T) {
	s := siteAt(t, 3, &rpc.Policy{Pattern: "*", RetainMessages: 1})
	s.fromEdge(publishWithRank("olga", "a", rpc.Rank_OWNER, false), publishWithRank("olga", "b", rpc.Rank_OWNER, false))
	s.do(protocol.Trimmed, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 1})
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Purge, User: "olga"})
	s.do(protocol.OK, "sam", rpc.Rank_OPERATOR, &rpc.Moderate{Action: protocol.Purge, User: "eve", Reason: "why", Erasure: true})
	if m := s.last(); m.Sender != "sam" || m.Text != "why" {
		t.Errorf("the purge is %v", m)
	}
	s.configure(protocol.OK, rpc.Rank_OPERATOR, &wire.Configure{Set: &wire.Settings{Raid: true}})
	s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Clear: []string{"raid"}})
}

func TestRankProtectsAuthors(t *testing.T) {
	s := siteAt(t, rpc.Level)
	s.fromEdge(publishWithRank("olga", "a", rpc.Rank_OWNER, false), publishWithRank("shop", "a", rpc.Rank_MEMBER, true), publishWithRank("max", "a", rpc.Rank_MODERATOR, false))
	item := s.do(protocol.OK, "bob", rpc.Rank_MEMBER, &rpc.Moderate{Action: protocol.Report, Seq: 1}).Item
	s.verify()
	for _, m := range []*rpc.Moderate{
		{Action: protocol.Retract, Seq: 1},
		{Action: protocol.Retract, Seq: 2},
		{Action: protocol.Purge, User: "olga"},
		{Action: protocol.Purge, User: "eve", Seq: 1},
		{Action: protocol.Ban, User: "olga", Purge: true},
		{Action: protocol.Mute, User: "shop"},
		{Action: protocol.Deny, Item: item.Id},
	} {
		s.do(protocol.Forbidden, "mia", rpc.Rank_MODERATOR, m)
	}
	if s.head() != 3 || s.Moderation("live") != nil {
		t.Fatalf("refused commands left head %d and %v", s.head(), s.Moderation("live").Whole())
	}
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 3})
	s.do(protocol.Forbidden, "olga", rpc.Rank_OWNER, &rpc.Moderate{Action: protocol.Purge, User: "shop"})
	s.do(protocol.OK, "shop", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 2})

	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Mute, User: "olga", TargetChecked: true}) // connected as a member
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Unmute, User: "olga", TargetChecked: true})
	s.fromEdge(publishWithRank("olga", "b", rpc.Rank_MEMBER, false)) // no longer the owner
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Purge, User: "olga"})
	s.wait(3 * wallMS)
	s.verify() // a key without its room would not load
}

// Replicas store blocks at different times, and must still agree on the author of a message.
func TestAuthorIsFoundBeforeItsBlockIsStored(t *testing.T) {
	store, shard := &machinetest.Memory{}, room.New(1)
	if err := shard.Load(store); err != nil {
		t.Fatal(err)
	}
	retract := moderate(&rpc.Moderate{Room: "live", Actor: "mia", Rank: 1, Action: protocol.Retract, Seq: 2})
	var got []protocol.Code
	for i, batch := range [][]byte{
		fromLeader(raiseLevel(rpc.Level)),
		fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 1000), publish("live", "ann", "a", "hi")),
		fromEdge(laneAt{edge: 1, generation: 1, first: 3}, publishWithRank("olga", "a", rpc.Rank_OWNER, false), retract),
		fromEdge(laneAt{edge: 1, generation: 1, first: 5}, publish("live", "ann", "b", "hi")),
		fromEdge(laneAt{edge: 1, generation: 1, first: 6}, retract),
	} {
		e, err := shard.ApplyDeferred(uint64(i+1), room.AppendEntry(nil, 1000, batch), store)
		if err != nil {
			t.Fatal(err)
		}
		results := e.(*room.Effects).EdgeBatches[0].Results
		got = append(got, protocol.Code(results[len(results)-1].Code))
	}
	if want := []protocol.Code{protocol.OK, protocol.OK, protocol.Forbidden, protocol.OK, protocol.Forbidden}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMutedModeratorSendsNoText(t *testing.T) {
	s := newSite(t)
	s.say(protocol.OK, "eve", "spam", 0)
	s.do(protocol.OK, "sam", rpc.Rank_OPERATOR, &rpc.Moderate{Action: protocol.Mute, User: "mia"})
	s.do(protocol.Muted, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Purge, User: "eve", Reason: "see a.example"})
	s.do(protocol.Muted, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: rpc.ActionConfigure, Configure: &wire.Configure{Set: &wire.Settings{Data: []byte("x")}}})
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Purge, User: "eve"})
}

func TestOnlyTheAuditLogNamesStaff(t *testing.T) {
	const staff = "sam@example.com"
	s := newSite(t)
	s.must(s.now, fromLeader(policies(1, &rpc.Policy{Pattern: "*", HideModerators: true})))
	s.say(protocol.OK, "eve", "one", 0)
	s.say(protocol.OK, "eve", "two", 0)
	s.do(protocol.OK, "olga", rpc.Rank_OWNER, &rpc.Moderate{Action: protocol.Retract, Seq: 2, Name: "Olga"})
	if m := s.last(); m.Sender != "moderator" || m.Name != "" {
		t.Errorf("with hidden moderators, the retraction is %v", m)
	}
	item := s.hold(protocol.OK, "eve", "k", "three")
	s.hold(protocol.OK, "eve", "k2", "four")
	for _, m := range []*rpc.Moderate{
		{Action: protocol.Retract, Seq: 1},
		{Action: protocol.Deny, Item: item.Id},
		{Action: protocol.Ban, User: "eve"},
		{Action: protocol.Slow, DurationMs: 1000},
		{Action: protocol.Purge, User: "eve", Reason: "on request", Erasure: true},
		{Action: rpc.ActionDeleteRoom},
	} {
		s.do(protocol.OK, staff, rpc.Rank_OPERATOR, m)
		if seen := fmt.Sprint(s.last(), s.queue(protocol.StateDecided), s.events("w")); strings.Contains(seen, staff) || strings.Contains(seen, "on request") {
			t.Errorf("after %s: %s", m.Action, seen)
		}
		if log := s.Audit(0, 0); log[len(log)-1].Actor != staff || log[len(log)-1].Action != m.Action {
			t.Errorf("after %s, the audit log is %v", m.Action, log)
		}
	}
}

func TestOperatorLocksSettings(t *testing.T) {
	s := newSite(t)
	wantLocks := func(want ...string) {
		t.Helper()
		s.restart()
		if got := s.settings().GetLocked(); !slices.Equal(got, want) {
			t.Fatalf("locked: %v, want %v", got, want)
		}
	}
	lock := func(names ...string) {
		s.do(protocol.OK, "sam", rpc.Rank_OPERATOR, &rpc.Moderate{Action: rpc.ActionConfigure, Configure: &wire.Configure{}, Locks: &rpc.Locks{Settings: names}})
	}
	s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Set: &wire.Settings{Tags: []string{"sub"}}})
	s.configure(protocol.OK, rpc.Rank_OPERATOR, &wire.Configure{Set: &wire.Settings{Writers: protocol.WritersTags, Data: []byte("goal")}})
	s.do(protocol.OK, "sam", rpc.Rank_OPERATOR, &rpc.Moderate{Action: protocol.Slow, DurationMs: 5000})
	wantLocks("writers", "tags", "slow_mode_ms")
	for _, rank := range []rpc.Rank{rpc.Rank_MODERATOR, rpc.Rank_OWNER, rpc.Rank_BACK_END} {
		s.configure(protocol.Forbidden, rank, &wire.Configure{Clear: []string{"writers"}})
		s.configure(protocol.Forbidden, rank, &wire.Configure{Set: &wire.Settings{Tags: []string{"all"}}})
		s.do(protocol.Forbidden, "mia", rank, &rpc.Moderate{Action: protocol.Slow})
		s.configure(protocol.OK, rank, &wire.Configure{Set: &wire.Settings{Writers: protocol.WritersTags, Data: []byte(rank.String())}})
	}
	s.do(protocol.OK, "shop", rpc.Rank_BACK_END, &rpc.Moderate{Action: rpc.ActionDeleteRoom})
	if got := s.settings(); got.Writers != protocol.WritersTags || got.Data != nil || s.Moderation("live").SlowModeMs() != 5000 {
		t.Errorf("after a back end's deletion: %v", got)
	}
	s.configure(protocol.OK, rpc.Rank_OPERATOR, &wire.Configure{Clear: []string{"writers"}})
	wantLocks("slow_mode_ms")
	lock("raid")
	s.configure(protocol.OK, rpc.Rank_MODERATOR, &wire.Configure{Clear: protocol.SettingNames()})
	s.configure(protocol.Forbidden, rpc.Rank_MODERATOR, &wire.Configure{Set: &wire.Settings{Raid: true}})
	s.configure(protocol.OK, rpc.Rank_OPERATOR, &wire.Configure{Set: &wire.Settings{Raid: true}})
	s.do(protocol.Forbidden, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Slow, DurationMs: 1})
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Slow, DurationMs: 30_000})
	lock()
	wantLocks()
}

func TestVisitorsCannotCrowdOutReports(t *testing.T) {
	s := newSite(t)
	s.SetReviewLimits(20, 100)
	for range 4 {
		s.say(protocol.OK, "ann", "chat", 0)
	}
	report := func(want protocol.Code, user string, seq uint64) {
		t.Helper()
		s.do(want, user, rpc.Rank_MEMBER, &rpc.Moderate{Action: protocol.Report, Seq: seq, ReadOnly: strings.HasPrefix(user, "visitor")})
	}
	for i := range 12 {
		report(protocol.OK, fmt.Sprint("visitor", i), 1)
		report(protocol.OK, fmt.Sprint("visitor", i), 2)
		report(protocol.QueueFull, fmt.Sprint("visitor", i), 3)
	}
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Mute, User: "eve"})
	report(protocol.QueueFull, "eve", 3)
	report(protocol.OK, "bob", 2)
	report(protocol.OK, "bob", 4)
	for i := range 12 {
		s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Purge, User: fmt.Sprint("visitor", 11-i)})
	}
	got := ""
	for _, item := range s.queue(protocol.StateWaiting) {
		got += fmt.Sprint(item.Message.Seq, item.Reporters)
	}
	if want := "2 [bob]4 [bob]"; got != want {
		t.Errorf("waiting: %s, want %s", got, want)
	}
}

func TestFeedFollowsTheRetentionOfItsRoom(t *testing.T) {
	s := siteAt(t, 3, &rpc.Policy{Pattern: "mod:short:evidence", RetainAgeMs: hourMS}, &rpc.Policy{Pattern: "mod:*", MessageBytes: 8000}, &rpc.Policy{Pattern: "short:*", RetainAgeMs: 3000})
	feeds := []string{"mod:short:1", "mod:short:evidence", "mod:live"}
	wantFirst := func(want ...uint64) {
		t.Helper()
		s.wait(5000)
		for i, name := range feeds {
			if info, _ := s.Info(name); info.First != want[i] {
				t.Errorf("%s begins at %d, want %d", name, info.First, want[i])
			}
		}
	}
	for _, name := range feeds {
		s.fromEdge(publish(name, "eve", "k", "flagged"))
	}
	wantFirst(1, 1, 1)
	s.must(s.now, fromLeader(raiseLevel(rpc.Level)))
	wantFirst(2, 1, 1)
	s.must(s.now, fromLeader(policies(2, &rpc.Policy{Pattern: "live", RetainAgeMs: 3000})))
	wantFirst(2, 1, 2)
}

func TestEffectsSayWhereHistoryBegins(t *testing.T) {
	s := siteAt(t, rpc.Level, &rpc.Policy{Pattern: "live", RetainMessages: 1, RetainAgeMs: 3000})
	e := s.fromEdge(publish("other", "ann", "a", "hi"), publish("live", "ann", "a", "hi"), publish("live", "ann", "b", "hi"))
	if e.Blocks[0].RetainedFrom != 1 || e.Blocks[1].RetainedFrom != 2 || len(e.Updates) != 0 {
		t.Errorf("after a publish: %+v", e)
	}
	e = s.must(s.now+5000, fromLeader(tick()))
	if len(e.Updates) != 1 || e.Updates[0].RetainedFrom != 3 {
		t.Errorf("after the retention: %+v", e)
	}
}

func TestLocksCannotBeWeakenedByOtherSettings(t *testing.T) {
	s := newSite(t)
	links := func(hosts ...string) *wire.Configure {
		return &wire.Configure{Set: &wire.Settings{Spam: []*wire.SpamRule{{Rule: "links", Allow: hosts}}}}
	}
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Slow, DurationMs: 1})
	s.configure(protocol.OK, rpc.Rank_MODERATOR, links("a.example", "b.example"))
	s.do(protocol.OK, "sam", rpc.Rank_OPERATOR, &rpc.Moderate{
		Action: rpc.ActionConfigure, Locks: &rpc.Locks{Settings: []string{"raid", "writers"}},
		Configure: &wire.Configure{Set: &wire.Settings{Raid: true, Writers: protocol.WritersTags, Tags: []string{"sub"}}},
	})
	if own := s.Moderation("live").SlowModeMs(); own != 0 {
		t.Errorf("a slow mode of %d ms replaces that of raid mode", own)
	}
	s.configure(protocol.Forbidden, rpc.Rank_MODERATOR, links("c.example"))
	s.configure(protocol.OK, rpc.Rank_MODERATOR, links("a.example"))
	s.configure(protocol.Forbidden, rpc.Rank_MODERATOR, &wire.Configure{Set: &wire.Settings{Tags: []string{"all"}}})
}

func TestRestoreKeepsLocksOfADeletedRoom(t *testing.T) {
	s := newSite(t)
	s.do(protocol.OK, "sam", rpc.Rank_OPERATOR, &rpc.Moderate{
		Action: rpc.ActionConfigure, Locks: &rpc.Locks{Settings: []string{"writers", "moderators"}},
		Configure: &wire.Configure{Set: &wire.Settings{Writers: protocol.WritersTags, Tags: []string{"sub"}, Moderators: []string{"mia"}}},
	})
	restored, _ := s.restoreWith(s.deleteRoom(), s.deleteRoom())
	if got := restored.settings(); got.GetWriters() != protocol.WritersTags || len(got.Tags) != 1 || len(got.Moderators) != 1 || len(got.Locked) != 2 {
		t.Errorf("settings: %v", got)
	}
}

func TestPurgeKeepsReportsAboutTheModeratorAndHigherRanks(t *testing.T) {
	s := siteAt(t, rpc.Level)
	s.fromEdge(publishWithRank("olga", "a", rpc.Rank_OWNER, false), publishWithRank("mia", "a", rpc.Rank_MODERATOR, false), publishWithRank("ann", "a", rpc.Rank_MEMBER, false))
	for seq := range uint64(3) {
		s.do(protocol.OK, "bob", rpc.Rank_MEMBER, &rpc.Moderate{Action: protocol.Report, Seq: seq + 1})
	}
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Purge, User: "bob"})
	var got []string
	for _, item := range s.queue(protocol.StateWaiting) {
		got = append(got, item.Message.Sender)
	}
	if want := []string{"olga", "mia"}; !slices.Equal(got, want) {
		t.Errorf("reports wait about %v, want %v", got, want)
	}
}
