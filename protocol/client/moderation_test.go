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
		if len(ms) != 3 || ms[0].Text != "rude" || ms[1].Gone != protocol.GoneWithheld || ms[2].Retracts != 1 || ms[2].Text != "be kind" || ms[2].Sender != "mia" {
			t.Errorf("delivered %+v", ms)
		}
		page, err := ann.History(t.Context(), "lobby", client.HistoryOptions{})
		if err != nil || page.Messages[0].Gone != protocol.GoneRetracted || page.Messages[0].Text != "" || page.Messages[0].Sender != "eve" {
			t.Errorf("history %+v, %v", page, err)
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
		if ms := got.messages; len(ms) != 4 || ms[2].Purge != "eve" || ms[2].Retracts != 1 || ms[3].Purge != "bob" || ms[3].Retracts != 4 {
			t.Errorf("delivered %+v", ms)
		}
		page, err := ann.History(t.Context(), "lobby", client.HistoryOptions{})
		if err != nil || page.Messages[0].Gone != protocol.GoneRetracted || page.Messages[0].Name != "" || page.Messages[1].Text != "" {
			t.Errorf("history %+v, %v", page, err)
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
		if len(got.sanctions) != 1 || got.sanctions[0].Action != protocol.Mute || got.sanctions[0].Reason != "spam" || !got.sanctions[0].Until.Equal(end) {
			t.Errorf("notified of %+v", got.sanctions)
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
		if log := s.Log("lobby"); len(log) != 1 || log[0].GetSender() != "ann" || log[0].GetText() != "odd but fine" {
			t.Errorf("the room holds %v", log)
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
		if err != nil || ack.Seq != 7 || ack.Verdict != protocol.VerdictMask || ack.Text != "what a **** day" {
			t.Errorf("acknowledged %+v, %v", ack, err)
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
		if states := got.stateList(); len(states) != 3 || states[1].Role != protocol.RoleMuted || states[2].Role != protocol.RoleMuted {
			t.Errorf("states %+v", states)
		}
		push(&wire.ServerFrame{Body: &wire.ServerFrame_Sanction{Sanction: &wire.Sanction{
			Room: "lobby", Action: protocol.Ban, Reason: "ask for a token", Code: uint32(protocol.Forbidden),
		}}})
		if last := got.lastState(); !errors.Is(last.Err, &protocol.Error{Code: protocol.Forbidden}) {
			t.Errorf("the room ends with %v", last.Err)
		}
	})
}
