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
		if err != nil {
			t.Fatalf("got %v, want no error", err)
		}
		if !reflect.DeepEqual(set.Spam, spam) {
			t.Fatalf("set.Spam: got %+v, want %+v", set.Spam, spam)
		}
		if set.SlowMode != time.Second {
			t.Fatalf("set.SlowMode: got %v, want %v", set.SlowMode, time.Second)
		}

		s.Break() // the next join has the same settings
		settle(time.Minute)
		if len(got) != 2 {
			t.Fatalf("received: got %d, want 2: %+v", len(got), got)
		}
		if got[0].Writers != protocol.WritersEverybody {
			t.Fatalf("settings[0].Writers: got %v, want %v", got[0].Writers, protocol.WritersEverybody)
		}
		if !reflect.DeepEqual(got[1], room.Settings()) {
			t.Fatalf("settings[1]: got %+v, want %+v", got[1], room.Settings())
		}
		if room.State().Can.Publish {
			t.Fatal("room.State().Can.Publish: got true, want false")
		}

		pin := got[1].Pinned
		if pin.Text != "welcome" {
			t.Errorf("pin.Text: got %q, want %q", pin.Text, "welcome")
		}
		if !pin.BackEnd {
			t.Error("pin.BackEnd: got false, want true")
		}
		if pin.Profile.Badges[0] != "staff" {
			t.Errorf("pin.Profile.Badges[0]: got %q, want %q", pin.Profile.Badges[0], "staff")
		}

		if _, err := mia.Configure(t.Context(), "lobby", client.SettingsChange{Raid: new(true), IfVersion: new(uint64(0))}); !refusedWith(err, protocol.SettingsConflict) {
			t.Errorf("with an old version: %v", err)
		}
		if _, err := mia.Configure(t.Context(), "lobby", client.SettingsChange{Writers: new(""), Pinned: new(uint64(0))}); err != nil {
			t.Fatal(err)
		}
		settle(0)
		if len(got) != 3 {
			t.Fatalf("received: got %d, want 3: %+v", len(got), got)
		}
		if got[2].Pinned != nil {
			t.Errorf("settings[2].Pinned: got %v, want nil", got[2].Pinned)
		}
		if got[2].SlowMode != time.Second {
			t.Errorf("settings[2].SlowMode: got %v, want %v", got[2].SlowMode, time.Second)
		}
		if !room.State().Can.Publish {
			t.Error("room.State().Can.Publish: got false, want true")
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
		if err != nil {
			t.Fatalf("got %v, want no error", err)
		}
		if got := mia.State().Review.Waiting; got != 2 {
			t.Fatalf("mia.State().Review.Waiting: got %v, want 2", got)
		}
		if len(first.Items) != 1 {
			t.Fatalf("first.Items: got %d, want 1: %+v", len(first.Items), first.Items)
		}
		if first.Items[0].Match != "evil.io" {
			t.Fatalf("first.Items[0].Match: got %q, want %q", first.Items[0].Match, "evil.io")
		}

		second, err := mia.Review(ctx, client.ReviewOptions{Cursor: first.Cursor})
		if err != nil {
			t.Fatalf("got %v, want no error", err)
		}
		if len(second.Items) != 1 {
			t.Fatalf("second.Items: got %d, want 1: %+v", len(second.Items), second.Items)
		}
		if second.Items[0].Reason != "insult" {
			t.Fatalf("second.Items[0].Reason: got %q, want %q", second.Items[0].Reason, "insult")
		}

		if item, err := mia.ApproveItem(ctx, held); err != nil || item.Message.Seq != 2 {
			t.Errorf("approved %+v, %v", item, err)
		}

		decided, err := mia.DenyItem(ctx, held, "")
		if !refusedWith(err, protocol.Decided) {
			t.Errorf("denied too late: got %v, want %v", err, protocol.Decided)
		}
		if decided.State != protocol.StateApproved {
			t.Errorf("decided.State: got %v, want %v", decided.State, protocol.StateApproved)
		}
		if decided.DecidedBy != "mia" {
			t.Errorf("decided.DecidedBy: got %q, want %q", decided.DecidedBy, "mia")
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
