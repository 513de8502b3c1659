package client_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/wire"
)

func as(user string) func(*client.Config) {
	return func(c *client.Config) {
		c.Token = func(context.Context) (string, error) { return user, nil }
	}
}

// both runs body in both encodings. Only mia is a moderator.
func both(t *testing.T, body func(t *testing.T, s *clienttest.Server)) {
	t.Helper()
	for _, json := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := clienttest.New()
			s.JSON = json
			s.Role = func(user, _ string) string {
				if user == "mia" {
					return protocol.RoleModerator
				}
				return protocol.RoleMember
			}
			body(t, s)
		})
	}
}

func TestRetractionsAndTombstones(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		mia, ann := dial(t, s, as("mia")), dial(t, s, as("ann"))
		room, _ := join(t, mia, "lobby", client.JoinOptions{})
		_, got := join(t, ann, "lobby", client.JoinOptions{})
		s.Append("lobby", &wire.Message{Sender: "eve", Text: "rude"})
		s.Append("lobby", &wire.Message{Gone: protocol.GoneWithheld})
		seq, err := room.Retract(t.Context(), 1, "be kind")
		if err != nil || seq != 3 {
			t.Fatalf("retracted by %d, %v", seq, err)
		}
		synctest.Wait()
		ms := got.messages
		if len(ms) != 3 {
			t.Fatalf("messages: got %d, want 3: %+v", len(ms), ms)
		}
		if ms[0].Text != "rude" {
			t.Errorf("ms[0].Text: got %q, want %q", ms[0].Text, "rude")
		}
		if ms[1].Gone != protocol.GoneWithheld {
			t.Errorf("ms[1].Gone: got %v, want %v", ms[1].Gone, protocol.GoneWithheld)
		}
		if ms[2].Retracts != 1 {
			t.Errorf("ms[2].Retracts: got %v, want 1", ms[2].Retracts)
		}
		if ms[2].Text != "be kind" {
			t.Errorf("ms[2].Text: got %q, want %q", ms[2].Text, "be kind")
		}
		if ms[2].Sender != "mia" {
			t.Errorf("ms[2].Sender: got %q, want %q", ms[2].Sender, "mia")
		}

		page, err := ann.History(t.Context(), "lobby", client.HistoryOptions{})
		if err != nil {
			t.Fatalf("got %v, want no error", err)
		}
		if page.Messages[0].Gone != protocol.GoneRetracted {
			t.Errorf("page.Messages[0].Gone: got %v, want %v", page.Messages[0].Gone, protocol.GoneRetracted)
		}
		if page.Messages[0].Text != "" {
			t.Errorf("page.Messages[0].Text: got %q, want %q", page.Messages[0].Text, "")
		}
		if page.Messages[0].Sender != "eve" {
			t.Errorf("page.Messages[0].Sender: got %q, want %q", page.Messages[0].Sender, "eve")
		}
	})
}

func TestPurgeNamesItsUser(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		mia, ann := dial(t, s, as("mia")), dial(t, s, as("ann"))
		room, _ := join(t, mia, "lobby", client.JoinOptions{})
		_, got := join(t, ann, "lobby", client.JoinOptions{})
		s.Append("lobby", &wire.Message{Sender: "eve", Name: "Eve", Text: "spam"})
		s.Append("lobby", &wire.Message{Sender: "bob", Text: "hi"})
		done, err := mia.Moderate(t.Context(), "lobby", client.Moderation{Action: protocol.Ban, User: "eve", Seq: 1, Reason: "spam", Purge: true})
		if err != nil || done.Seq != 3 {
			t.Fatalf("banned: %+v, %v", done, err)
		}
		if seq, err := room.Purge(t.Context(), "bob", ""); err != nil || seq != 4 {
			t.Fatalf("purged by %d, %v", seq, err)
		}
		synctest.Wait()
		delivered := got.messages
		if len(delivered) != 4 {
			t.Fatalf("delivered: got %d, want 4: %+v", len(delivered), delivered)
		}
		if delivered[2].Purge != "eve" {
			t.Errorf("delivered[2].Purge: got %q, want %q", delivered[2].Purge, "eve")
		}
		if delivered[2].Retracts != 1 {
			t.Errorf("delivered[2].Retracts: got %v, want 1", delivered[2].Retracts)
		}
		if delivered[3].Purge != "bob" {
			t.Errorf("delivered[3].Purge: got %q, want %q", delivered[3].Purge, "bob")
		}
		if delivered[3].Retracts != 4 {
			t.Errorf("delivered[3].Retracts: got %v, want 4", delivered[3].Retracts)
		}

		page, err := ann.History(t.Context(), "lobby", client.HistoryOptions{})
		if err != nil {
			t.Fatalf("got %v, want no error", err)
		}
		if page.Messages[0].Gone != protocol.GoneRetracted {
			t.Errorf("page.Messages[0].Gone: got %v, want %v", page.Messages[0].Gone, protocol.GoneRetracted)
		}
		if page.Messages[0].Name != "" {
			t.Errorf("page.Messages[0].Name: got %q, want %q", page.Messages[0].Name, "")
		}
		if page.Messages[1].Text != "" {
			t.Errorf("page.Messages[1].Text: got %q, want %q", page.Messages[1].Text, "")
		}
	})
}

func TestMuteIsReportedAndRefusesPublishes(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		mia, ann := dial(t, s, as("mia")), dial(t, s, as("ann"))
		room, moderators := join(t, mia, "lobby", client.JoinOptions{})
		_, got := join(t, ann, "lobby", client.JoinOptions{})
		end, err := room.Mute(t.Context(), "ann", time.Minute, "spam")
		if err != nil || !end.Equal(time.Now().Add(time.Minute).Truncate(time.Millisecond)) {
			t.Fatalf("muted until %v, %v", end, err)
		}
		synctest.Wait()
		if len(got.sanctions) != 1 {
			t.Fatalf("sanctions: got %d, want 1: %+v", len(got.sanctions), got.sanctions)
		}
		if got.sanctions[0].Action != protocol.Mute {
			t.Errorf("sanctions[0].Action: got %v, want %v", got.sanctions[0].Action, protocol.Mute)
		}
		if got.sanctions[0].Reason != "spam" {
			t.Errorf("sanctions[0].Reason: got %q, want %q", got.sanctions[0].Reason, "spam")
		}
		if !got.sanctions[0].Until.Equal(end) {
			t.Errorf("sanctions[0].Until: got %v, want %v", got.sanctions[0].Until, end)
		}

		if _, err := ann.Publish(t.Context(), "lobby", client.Message{Text: "hi"}); !errors.Is(err, &protocol.Error{Code: protocol.Muted}) {
			t.Errorf("published while muted: %v", err)
		}
		if err := room.Unmute(t.Context(), "ann"); err != nil {
			t.Fatal(err)
		}
		if _, err := ann.Publish(t.Context(), "lobby", client.Message{Text: "hi"}); err != nil {
			t.Errorf("after unmute: %v", err)
		}
		if err := room.Slow(t.Context(), 5*time.Second); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if last := got.lastState(); last.SlowMode != 5*time.Second || last.Role != protocol.RoleMember {
			t.Errorf("state %+v", last)
		}
		if first := moderators.stateList()[0]; first.Role != protocol.RoleModerator {
			t.Errorf("the moderator's state %+v", first)
		}
	})
}

func TestBanEndsRoom(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		mia, eve := dial(t, s, as("mia")), dial(t, s, as("eve"))
		room, _ := join(t, mia, "lobby", client.JoinOptions{})
		old, got := join(t, eve, "lobby", client.JoinOptions{})
		if end, err := room.Ban(t.Context(), "eve", 0, "enough"); err != nil || !end.IsZero() {
			t.Fatalf("banned until %v, %v", end, err)
		}
		s.Append("lobby", &wire.Message{Text: "later"})
		settle(time.Minute)
		if last := got.lastState(); !errors.Is(last.Err, &protocol.Error{Code: protocol.Banned}) || len(got.messages) != 0 {
			t.Errorf("state %+v, messages %v", last, got.messages)
		}
		if len(got.sanctions) != 1 || got.sanctions[0].Action != protocol.Ban {
			t.Errorf("notified of %+v", got.sanctions)
		}
		if err := old.Leave(t.Context()); err != nil {
			t.Errorf("leaving a room after a ban: %v", err)
		}
		if _, err := eve.Join(t.Context(), "lobby", client.JoinOptions{}, client.Events{}); !errors.Is(err, &protocol.Error{Code: protocol.Banned}) {
			t.Errorf("joined: %v", err)
		}
		if err := room.Unban(t.Context(), "eve"); err != nil {
			t.Fatal(err)
		}
		join(t, eve, "lobby", client.JoinOptions{})
	})
}

// A user who was banned while disconnected learns of it from the refused join.
func TestBanWhileAway(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		mia := dial(t, s, as("mia"), func(c *client.Config) { c.Endpoints = []string{edgeB} })
		room, _ := join(t, mia, "lobby", client.JoinOptions{})
		eve := dial(t, s, as("eve"))
		_, got := join(t, eve, "lobby", client.JoinOptions{})
		s.Down(edgeA)
		synctest.Wait()
		if _, err := room.Ban(t.Context(), "eve", 0, ""); err != nil {
			t.Fatal(err)
		}
		s.Up(edgeA)
		settle(time.Minute)
		if last := got.lastState(); !errors.Is(last.Err, &protocol.Error{Code: protocol.Banned}) {
			t.Errorf("state %+v", last)
		}
	})
}

func TestApproveAndRefusals(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		mia, ann := dial(t, s, as("mia")), dial(t, s, as("ann"))
		room, _ := join(t, mia, "lobby", client.JoinOptions{})
		mine, _ := join(t, ann, "lobby", client.JoinOptions{})
		held := s.Append(protocol.FeedRoom("lobby"), &wire.Message{Sender: "ann", Kind: protocol.KindHeld, Text: "odd but fine"})
		if seq, err := room.Approve(t.Context(), held); err != nil || seq != 1 {
			t.Errorf("approved as %d, %v", seq, err)
		}

		log := s.Log("lobby")
		if len(log) != 1 {
			t.Fatalf("log: got %d, want 1: %+v", len(log), log)
		}
		if got := log[0].GetSender(); got != "ann" {
			t.Errorf("log[0].Sender: got %q, want %q", got, "ann")
		}
		if got := log[0].GetText(); got != "odd but fine" {
			t.Errorf("log[0].Text: got %q, want %q", got, "odd but fine")
		}

		if _, err := mine.Retract(t.Context(), 1, ""); !errors.Is(err, &protocol.Error{Code: protocol.Forbidden}) {
			t.Errorf("a member's retraction should be refused: %v", err)
		}
		if _, err := room.Mute(t.Context(), "", 0, ""); !errors.Is(err, &protocol.Error{Code: protocol.BadArgument}) {
			t.Errorf("a mute without a user should be refused: %v", err)
		}
	})
}

func TestMaskedPublishIsReported(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		s.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
			if f.GetPublish() == nil {
				return nil
			}
			return &wire.ServerFrame{Body: &wire.ServerFrame_Published{Published: &wire.Published{
				Room: "lobby", Seq: 7, Epoch: "1", Verdict: protocol.VerdictMask, Text: "what a **** day",
			}}}
		}
		ack, err := dial(t, s).Publish(t.Context(), "lobby", client.Message{Text: "what a damn day"})
		if err != nil {
			t.Fatalf("got %v, want no error", err)
		}
		if ack.Seq != 7 {
			t.Errorf("ack.Seq: got %v, want 7", ack.Seq)
		}
		if ack.Verdict != protocol.VerdictMask {
			t.Errorf("ack.Verdict: got %v, want %v", ack.Verdict, protocol.VerdictMask)
		}
		if ack.Text != "what a **** day" {
			t.Errorf("ack.Text: got %q, want %q", ack.Text, "what a **** day")
		}
	})
}

// If a new token or policy removes the right to join, the client is notified as it would
// be of a ban. The reason is the one that a new join would get.
func TestLostRightEndsRoom(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		ann := dial(t, s, as("ann"))
		_, got := join(t, ann, "lobby", client.JoinOptions{})
		push := func(f *wire.ServerFrame) {
			s.Push(s.Connections()[0], f)
			synctest.Wait()
		}
		push(&wire.ServerFrame{Body: &wire.ServerFrame_Room{Room: &wire.RoomState{Room: "lobby", Role: protocol.RoleMuted}}})
		push(&wire.ServerFrame{Body: &wire.ServerFrame_Room{Room: &wire.RoomState{Room: "lobby"}}})
		states := got.stateList()
		if len(states) != 3 {
			t.Fatalf("states: got %d, want 3: %+v", len(states), states)
		}
		if states[1].Role != protocol.RoleMuted {
			t.Errorf("states[1].Role: got %v, want %v", states[1].Role, protocol.RoleMuted)
		}
		if states[2].Role != protocol.RoleMuted {
			t.Errorf("states[2].Role: got %v, want %v", states[2].Role, protocol.RoleMuted)
		}

		push(&wire.ServerFrame{Body: &wire.ServerFrame_Sanction{Sanction: &wire.Sanction{
			Room: "lobby", Action: protocol.Ban, Reason: "ask for a token", Code: uint32(protocol.Forbidden),
		}}})
		if last := got.lastState(); !errors.Is(last.Err, &protocol.Error{Code: protocol.Forbidden}) {
			t.Errorf("the room ends with %v", last.Err)
		}
	})
}

func TestRepliesHistoryOfAUserAndClearing(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		c := dial(t, s, as("mia"))
		room, got := join(t, c, "lobby", client.JoinOptions{})
		s.Append("lobby", &wire.Message{Sender: "mia", Text: "well?"})
		if _, err := room.Publish(t.Context(), client.Message{Text: "yes", ReplyTo: 1}); err != nil {
			t.Fatal(err)
		}

		page, err := room.History(t.Context(), client.HistoryOptions{User: "mia", Reverse: true, Limit: 1})
		if err != nil || len(page.Messages) != 1 || page.Messages[0].ReplyTo != 1 || page.NextFrom != 1 {
			t.Errorf("got %+v, %v; want the reply, and the cursor 1", page, err)
		}

		if seq, err := room.Clear(t.Context(), "raid"); err != nil || seq != 3 {
			t.Fatalf("cleared by %d, %v; want 3", seq, err)
		}
		synctest.Wait()
		if notice := got.messages[2]; notice.Purge != protocol.PurgeAll || !notice.Cleared {
			t.Errorf("got %+v, want the notice of a clearing", notice)
		}
	})
}

func TestClearIsNotRepeatedAfterALostReply(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		s.Append("lobby", &wire.Message{Sender: "eve", Text: "spam"})
		s.Deliver = func(f *wire.ServerFrame) *wire.ServerFrame {
			if f.GetModerated().GetSeq() == 2 {
				return nil
			}
			return f
		}
		room, _ := join(t, dial(t, s, as("mia")), "lobby", client.JoinOptions{})

		result := make(chan error, 1)
		go func() {
			_, err := room.Clear(t.Context(), "raid")
			result <- err
		}()
		synctest.Wait()
		s.Append("lobby", &wire.Message{Sender: "ann", Text: "written since"})
		s.Break()

		if err := <-result; !errors.Is(err, &protocol.Error{Code: protocol.Timeout}) {
			t.Errorf("got %v, want an unknown outcome", err)
		}
		time.Sleep(time.Minute)
		if log := s.Log("lobby"); log[len(log)-1].GetText() != "written since" {
			t.Errorf("got the log %v, want it to end with the later message", log)
		}
	})
}

func TestForwardedReplyIsAnOrdinaryMessage(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		s.Append("lobby", &wire.Message{Sender: "eve", Text: "well?"})
		s.Append("lobby", &wire.Message{Sender: "bob", Text: "yes", ReplyTo: 1})
		s.Append("mirror", &wire.Message{Sender: "ann", Text: "unrelated"})
		c := dial(t, s, as("mia"))
		newest := func(room string) client.Message {
			page, err := c.History(t.Context(), room, client.HistoryOptions{Reverse: true, Limit: 1})
			if err != nil {
				t.Fatal(err)
			}
			return page.Messages[0]
		}

		if _, err := c.Publish(t.Context(), "mirror", newest("lobby")); err != nil {
			t.Fatal(err)
		}

		if got := newest("mirror"); got.Text != "yes" || got.ReplyTo != 0 {
			t.Errorf("got %q in reply to %d, want the text without a seq of the other room", got.Text, got.ReplyTo)
		}
	})
}

func TestOlderServerGetsNothingThatItWouldIgnore(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		s.Deliver = func(f *wire.ServerFrame) *wire.ServerFrame {
			if connected := f.GetConnected(); connected != nil {
				connected.Features = nil
			}
			return f
		}
		s.Append("lobby", &wire.Message{Sender: "eve", Text: "well?"})
		c := dial(t, s, as("mia"))

		_, replyErr := c.Publish(t.Context(), "lobby", client.Message{Text: "yes", ReplyTo: 1})
		_, historyErr := c.History(t.Context(), "lobby", client.HistoryOptions{User: "eve", Reverse: true})
		_, clearErr := c.Moderate(t.Context(), "lobby", client.Moderation{Action: protocol.Clear})
		_, muteErr := c.Moderate(t.Context(), "lobby", client.Moderation{Action: protocol.Mute, User: "eve", Purge: true})

		for i, err := range []error{replyErr, historyErr, clearErr, muteErr} {
			if !errors.Is(err, &protocol.Error{Code: protocol.Unsupported}) {
				t.Errorf("call %d: got %v, want unsupported", i, err)
			}
		}
		if ack, err := c.Publish(t.Context(), "lobby", client.Message{Text: "later"}); err != nil || ack.Seq != 2 {
			t.Errorf("a later message got %+v, %v; want seq 2", ack, err)
		}
	})
}
