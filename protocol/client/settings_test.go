package client_test

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/wire"
)

func refusedWith(err error, code protocol.Code) bool {
	return errors.Is(err, &protocol.Error{Code: code})
}

func TestSettingsAreReportedOnceForEachChange(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		var got []client.Settings
		mia := dial(t, s, as("mia"))
		room, err := dial(t, s, as("ann")).Join(t.Context(), "lobby", client.JoinOptions{}, client.Events{OnSettings: func(x client.Settings) { got = append(got, x) }})
		if err != nil {
			t.Fatal(err)
		}
		s.Append("lobby", &wire.Message{Text: "welcome", BackEnd: true, Profile: &wire.Profile{Badges: []string{"staff"}}})
		spam := []client.SpamRule{{Rule: protocol.RuleHits, Limit: new(uint32(3)), Window: time.Minute, Mute: time.Hour}}
		set, err := mia.Configure(t.Context(), "lobby", client.SettingsChange{
			Writers: new(protocol.WritersModerators), Pinned: new(uint64(1)), SlowMode: new(time.Second), Spam: &spam, IfVersion: new(uint64(0)),
		})
		if err != nil || !reflect.DeepEqual(set.Spam, spam) || set.SlowMode != time.Second {
			t.Fatalf("%+v, %v", set, err)
		}
		s.Break() // the next join has the same settings
		settle(time.Minute)
		if len(got) != 2 || got[0].Writers != protocol.WritersEverybody || !reflect.DeepEqual(got[1], room.Settings()) || room.State().Can.Publish {
			t.Fatalf("reported %+v in %+v", got, room.State())
		}
		if pin := got[1].Pinned; pin.Text != "welcome" || !pin.BackEnd || pin.Profile.Badges[0] != "staff" {
			t.Errorf("pinned %+v", pin)
		}
		if _, err := mia.Configure(t.Context(), "lobby", client.SettingsChange{Raid: new(true), IfVersion: new(uint64(0))}); !refusedWith(err, protocol.SettingsConflict) {
			t.Errorf("with an old version: %v", err)
		}
		if _, err := mia.Configure(t.Context(), "lobby", client.SettingsChange{Writers: new(""), Pinned: new(uint64(0))}); err != nil {
			t.Fatal(err)
		}
		settle(0)
		if len(got) != 3 || got[2].Pinned != nil || got[2].SlowMode != time.Second || !room.State().Can.Publish {
			t.Errorf("after the reset: %+v in %+v", got, room.State())
		}
	})
}

func TestBadSettingsAreNotSent(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		s.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
			t.Errorf("sent %v", f)
			return nil
		}
		mia := dial(t, s, as("mia"))
		for _, change := range []client.SettingsChange{
			{},
			{SlowMode: new(-time.Second)},
			{SlowMode: new((1<<32 + 5) * time.Millisecond)},
			{Words: &[]string{"caf\xe9"}},
			{Spam: &[]client.SpamRule{{Rule: "link"}}},
		} {
			if _, err := mia.Configure(t.Context(), "lobby", change); !refusedWith(err, protocol.BadArgument) {
				t.Errorf("%+v: %v", change, err)
			}
		}
	})
}

func TestModeratorsFollowAndDecideTheQueue(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		ctx := t.Context()
		mia, _ := join(t, dial(t, s, as("mia")), "lobby", client.JoinOptions{})
		ann, got := join(t, dial(t, s, as("ann")), "lobby", client.JoinOptions{})
		held := s.Hold("lobby", &wire.Message{Sender: "eve", Text: "see evil.io"}, protocol.RuleLinks, "evil.io")
		if err := ann.Report(ctx, s.Append("lobby", &wire.Message{Sender: "eve", Text: "rude"}), "insult"); err != nil {
			t.Fatal(err)
		}
		s.Push(edgeA, &wire.ServerFrame{Body: &wire.ServerFrame_Room{Room: &wire.RoomState{Room: "lobby"}}}) // says nothing about the queue
		settle(0)
		first, err := mia.Review(ctx, client.ReviewOptions{Limit: 1})
		if err != nil || mia.State().Review.Waiting != 2 || len(first.Items) != 1 || first.Items[0].Match != "evil.io" {
			t.Fatalf("%+v, %v in %+v", first, err, mia.State())
		}
		second, err := mia.Review(ctx, client.ReviewOptions{Cursor: first.Cursor})
		if err != nil || len(second.Items) != 1 || second.Items[0].Reason != "insult" {
			t.Fatalf("%+v, %v", second, err)
		}
		if item, err := mia.ApproveItem(ctx, held); err != nil || item.Message.Seq != 2 {
			t.Errorf("approved %+v, %v", item, err)
		}
		if item, err := mia.DenyItem(ctx, held, ""); !refusedWith(err, protocol.Decided) || item.State != protocol.StateApproved || item.DecidedBy != "mia" {
			t.Errorf("denied too late: %+v, %v", item, err)
		}
		if _, err := mia.DenyItem(ctx, second.Items[0].ID, "be kind"); err != nil {
			t.Fatal(err)
		}
		settle(0)
		wantSeqs(t, got, upTo(3))
		if got.messages[2].Retracts != 1 || mia.State().Review.Waiting != 0 {
			t.Errorf("delivered %+v; the queue: %+v", got.messages, mia.State().Review)
		}
	})
}
