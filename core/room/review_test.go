package room_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/review"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

func heldMessage(user, key, text string) *rpc.Held {
	return &rpc.Held{Key: key, Item: &wire.ReviewItem{
		Message: &wire.Message{Sender: user, Text: text, Profile: &wire.Profile{Badges: []string{"sub"}}}, Rule: "links", Match: text,
	}}
}

func (s *site) hold(want protocol.Code, user, key, text string) *wire.ReviewItem {
	s.t.Helper()
	return s.do(want, user, rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionHold, Held: heldMessage(user, key, text)}).Item
}

func (s *site) decide(want protocol.Code, by, action string, item *wire.ReviewItem) *wire.ReviewItem {
	s.t.Helper()
	return s.do(want, by, rpc.Rank_MODERATOR, &rpc.Moderate{Action: action, Item: item.Id}).Item
}

// queue reads all items of a state, in small pages.
func (s *site) queue(state string) (items []*wire.ReviewItem) {
	s.t.Helper()
	for req := (&rpc.RoomRequest{Room: "live", State: state, Limit: 3}); ; {
		page, err := review.ReadPage(&s.store, req, rpc.Rank_MODERATOR)
		if err != nil {
			s.t.Fatal(err)
		}
		items = append(items, page.Items...)
		req.Cursor = page.Cursor
		if req.Cursor != "" {
			continue
		}
		if state == protocol.StateWaiting && int(page.Waiting) != len(items) {
			s.t.Fatalf("%d items are said to wait, and %d do", page.Waiting, len(items))
		}
		return items
	}
}

func (s *site) head() uint64 {
	info, _ := s.Info("live")
	return info.Head
}

func TestReviewDecisionIsFinal(t *testing.T) {
	s := newSite(t)
	item, undecided := s.hold(protocol.OK, "eve", "k", "see a.example"), s.hold(protocol.OK, "eve", "k2", "see b.example")
	if again := s.hold(protocol.OK, "eve", "k", "see a.example"); again.Id != item.Id {
		t.Errorf("a retry is item %d, after %d", again.Id, item.Id)
	}
	s.decide(protocol.OK, "mia", protocol.Approve, item)
	if m, _ := s.message(1); m.GetText() != "see a.example" || m.GetSender() != "eve" || len(m.GetProfile().GetBadges()) != 1 {
		t.Errorf("published %v", m)
	}
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 1})
	s.wait(hourMS) // its key is forgotten
	s.restart()
	if got := s.decide(protocol.OK, "max", protocol.Approve, item); got.DecidedBy != "mia" || got.Message.Seq != 1 || s.head() != 2 {
		t.Errorf("the second approval gives %v, and the room has %d messages", got, s.head())
	}
	if got := s.events("w"); strings.Count(got, rpc.EventMessageApproved) != 1 {
		t.Errorf("events:\n%s", got)
	}
	s.wait(3 * wallMS)
	if s.stores(".example") {
		t.Error("a text has outlasted the room's retention")
	}
	if got := s.decide(protocol.Decided, "max", protocol.Deny, item); got.State != protocol.StateApproved || got.Message.Gone != protocol.GoneExpired {
		t.Errorf("got %v", got)
	}
	s.decide(protocol.NotFound, "max", protocol.Approve, undecided)
	if audit := fmt.Sprint(s.Audit(0, 1)); !strings.Contains(audit, "mia") || !strings.Contains(audit, "approve") {
		t.Errorf("audit log: %s", audit)
	}
}

func TestRetryOfHeldMessageIsPublishedOnlyByItsApproval(t *testing.T) {
	s := newSite(t)
	sent := &rpc.PublishContent{User: "eve", Key: []byte("k"), Text: []byte("thanks")}
	retry := func(want protocol.Code) *rpc.Result {
		t.Helper()
		s.generation++
		lane := laneAt{edge: 1, generation: s.generation, first: 1}
		return s.result(want, s.must(s.now, fromEdge(lane, lease("e", 1000), rpc.EncodePublish("live", 0, sent))))
	}

	held := heldMessage("eve", "k", "thanks")
	held.Origin = protocol.BodyHash(protocol.AppendBody(nil, "eve", "", "", "thanks", nil))
	item := s.do(protocol.OK, "eve", rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionHold, Held: held}).Item
	retry(protocol.Held)

	s.decide(protocol.OK, "mia", protocol.Approve, item)
	s.wait(hourMS) // its key is forgotten
	s.restart()
	res := retry(protocol.OK)
	if !res.Duplicate || res.Seq != 1 || res.Masked {
		t.Errorf("the late retry got %v, want a duplicate of message 1 that is not masked", res)
	}

	sent.Text = []byte("another text")
	if res := retry(protocol.OK); res.Seq != 2 {
		t.Errorf("another message under the forgotten key got %v, want seq 2", res)
	}
}

func TestReviewFloodEvictsNothing(t *testing.T) {
	s := newSite(t)
	s.SetReviewLimits(15, 2)
	first := s.hold(protocol.OK, "ann", "k", "an honest question")
	flood := func(user string, accepted int) {
		for i := range accepted {
			s.hold(protocol.OK, user, fmt.Sprint(i), "spam")
		}
		s.hold(protocol.QueueFull, user, "last", "spam")
	}
	flood("eve", review.MaxWaitingOfUser)
	flood("mallory", 4)
	seq := s.say(protocol.OK, "bob", "rude", 0).Seq
	s.do(protocol.OK, "ann", rpc.Rank_MEMBER, &rpc.Moderate{Action: protocol.Report, Seq: seq}) // reports have their own space

	s.decide(protocol.OK, "mia", protocol.Approve, first)
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Ban, User: "eve", Purge: true})
	if waiting, decided := s.queue("waiting"), s.queue("decided"); len(waiting) != 5 || len(decided) != 2 || decided[0].State != protocol.StateDenied || decided[0].Message.Text != "" {
		t.Errorf("after the purge %d wait, and these are decided: %v", len(waiting), decided)
	}
	s.hold(protocol.Banned, "eve", "more", "spam")
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Mute, User: "mallory"})
	s.decide(protocol.Muted, "mia", protocol.Approve, s.queue("waiting")[0])
}

func TestReportsOfOneMessageAreOneItem(t *testing.T) {
	s := newSite(t)
	report := func(want protocol.Code, by string, seq uint64) *wire.ReviewItem {
		return s.do(want, by, rpc.Rank_MEMBER, &rpc.Moderate{Action: protocol.Report, Seq: seq, Reason: "said by " + by}).Item
	}
	for _, text := range []string{"denied", "retracted", "deleted by its author"} {
		report(protocol.OK, "ann", s.say(protocol.OK, "eve", text, 0).Seq)
	}
	report(protocol.OK, "ann", 1)
	item := report(protocol.OK, "bob", 1)
	if got := s.queue("waiting"); len(got) != 3 || !slices.Equal(got[0].Reporters, []string{"ann", "bob"}) {
		t.Fatalf("waiting: %v", got)
	}
	s.decide(protocol.OK, "mia", protocol.Deny, item)
	if m, _ := s.message(1); m.Gone != protocol.GoneRetracted {
		t.Errorf("the denied message is %v", m)
	}
	report(protocol.NotFound, "cat", 1)
	s.do(protocol.OK, "max", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 2})
	s.do(protocol.OK, "eve", rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionRetractOwn, Seq: 3})
	if waiting, decided := s.queue("waiting"), s.queue("decided"); len(waiting) != 1 || waiting[0].Message.Seq != 3 || len(decided) != 2 || decided[0].DecidedBy != "max" {
		t.Errorf("waiting %v, decided %v", waiting, decided)
	}
	if got := s.events("w"); strings.Count(got, rpc.EventMessageReported) != 3 || strings.Count(got, rpc.EventMessageDenied) != 2 {
		t.Errorf("events:\n%s", got)
	}
	s.must(s.now, fromLeader(eraseName("ann", "*")))
	if s.stores("said by ann") {
		t.Error("the reason of an erased reporter is still stored")
	}
}

func TestReviewApprovesOldHeldMessageOnce(t *testing.T) {
	s := newSite(t)
	for range 2 {
		s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Approve, Held: heldMessage("eve", "k", "from the feed")})
		s.wait(hourMS)
	}
	if s.head() != 1 {
		t.Errorf("the room has %d messages", s.head())
	}
}

// A replica that gets each command in an entry of its own, and restarts in between, must agree with one that gets many in one
// entry. In the end no index may be left that refers to a text.
func TestQueuesAndSettingsDoNotDependOnEntriesOrRestarts(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		packed, single := newSite(t), newSite(t)
		for range rapid.IntRange(1, 5).Draw(rt, "entries") {
			// Timers fire on full seconds. In between, an idle room lasts until the end of the next entry that touches it.
			wait := rapid.SampledFrom([]int64{1000, wallMS / 2}).Draw(rt, "wait")
			for _, s := range []*site{packed, single} {
				s.wait(wait)
			}
			commands := rapid.SliceOfN(rapid.Custom(reviewCommand), 1, 12).Draw(rt, "commands")
			packed.SetReviewLimits(3, 2)
			for i, res := range packed.must(packed.now, fromLeader(commands...)).EdgeBatches[0].Results {
				single.restart()
				single.SetReviewLimits(3, 2)
				if got := single.must(single.now, fromLeader(commands[i])).EdgeBatches[0].Results[0]; got.Code != res.Code {
					rt.Fatalf("command %d: %s alone, %s with the others", i, protocol.Code(got.Code), protocol.Code(res.Code))
				}
			}
			if a, b := packed.describeQueueAndSettings(), single.describeQueueAndSettings(); a != b {
				rt.Fatalf("%s\ndiffers from\n%s", a, b)
			}
		}
		packed.wait(3 * wallMS)
		_ = machine.All(&packed.store, func(key, _ []byte) error {
			if strings.IndexByte("KSTUW", key[0]) >= 0 {
				rt.Errorf("key %q is left", key)
			}
			return nil
		})
	})
}

// describeQueueAndSettings leaves out the epochs, which are the indexes of log entries.
func (s *site) describeQueueAndSettings() string {
	items := append(s.queue("waiting"), s.queue("decided")...)
	for _, item := range items {
		item.Message.Epoch = ""
	}
	return fmt.Sprint(items, s.settings())
}

func reviewCommand(t *rapid.T) []byte {
	user, n := rapid.SampledFrom([]string{"ann", "eve"}).Draw(t, "user"), rapid.Uint64Range(1, 6).Draw(t, "n")
	m := rapid.SampledFrom([]*rpc.Moderate{
		{Action: rpc.ActionHold, Held: heldMessage(user, fmt.Sprint(n), "text")},
		{Action: rpc.ActionHold, Held: heldMessage(user, fmt.Sprint(n), "another text with that key")},
		{Action: protocol.Approve, Item: n},
		{Action: protocol.Deny, Item: n},
		{Action: protocol.Purge, User: user},
		{Action: protocol.Slow, DurationMs: n % 2},
		{Action: rpc.ActionConfigure, Configure: &wire.Configure{Set: &wire.Settings{Words: []string{user}}}},
		{Action: rpc.ActionConfigure, Configure: &wire.Configure{Clear: []string{"words"}}},
		nil,
	}).Draw(t, "command")
	if m == nil {
		return eraseName(user, "*")
	}
	m.Room, m.Actor, m.Rank = "live", "mia", uint32(rpc.Rank_MODERATOR)
	return moderate(m)
}
