package client_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/wire"
)

// withModerator makes mia the moderator, and returns her handle of the lobby.
func withModerator(t *testing.T, s *clienttest.Server) *client.Room {
	t.Helper()
	s.Role = func(user, _ string) string {
		if user == "mia" {
			return protocol.RoleModerator
		}
		return protocol.RoleMember
	}
	mia, _ := join(t, dial(t, s, as("mia")), "lobby", client.JoinOptions{})
	return mia
}

// countCommands counts the commands that the server gets and that match.
func countCommands(s *clienttest.Server, match func(*wire.ClientFrame) bool) *atomic.Int32 {
	var n atomic.Int32
	s.Do(func() {
		s.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
			if match(f) {
				n.Add(1)
			}
			return nil
		}
	})
	return &n
}

func TestExpiredMuteLeavesState(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		end, err := withModerator(t, s).Mute(t.Context(), "eve", time.Minute, "spam")
		if err != nil {
			t.Fatal(err)
		}
		eve, _ := join(t, dial(t, s, as("eve")), "lobby", client.JoinOptions{})
		muted := eve.State()
		if muted.Role != protocol.RoleMuted {
			t.Errorf("muted.Role: got %v, want %v", muted.Role, protocol.RoleMuted)
		}
		if muted.Can.Publish {
			t.Error("muted.Can.Publish: got true, want false")
		}
		if muted.Sanction != (client.Sanction{Action: protocol.Mute, Until: end, Reason: "spam"}) {
			t.Errorf("muted.Sanction: got %v, want %v", muted.Sanction, client.Sanction{Action: protocol.Mute, Until: end, Reason: "spam"})
		}

		settle(time.Minute)
		unmuted := eve.State()
		if unmuted.Role != protocol.RoleMember {
			t.Errorf("unmuted.Role: got %v, want %v", unmuted.Role, protocol.RoleMember)
		}
		if !unmuted.Can.Publish {
			t.Error("unmuted.Can.Publish: got false, want true")
		}
		if unmuted.Sanction.Action != "" {
			t.Errorf("unmuted.Sanction.Action: got %q, want %q", unmuted.Sanction.Action, "")
		}
	})
}

func TestJoinWithRejoinWaitsForTheEndOfABan(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		end, err := withModerator(t, s).Ban(t.Context(), "eve", time.Minute, "spam")
		if err != nil {
			t.Fatal(err)
		}
		eve := dial(t, s, as("eve"))
		short, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err = eve.Join(short, "lobby", client.JoinOptions{Rejoin: true}, client.Events{})
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, &protocol.Error{Code: protocol.Banned}) {
			t.Errorf("a join that ends during the ban: %v", err)
		}
		_, got := join(t, eve, "lobby", client.JoinOptions{Rejoin: true})
		settle(0)
		states := got.stateList()
		if len(states) != 2 {
			t.Fatalf("states: got %d, want 2: %+v", len(states), states)
		}
		if !states[0].Rejoining {
			t.Error("states[0].Rejoining: got false, want true")
		}
		if !states[0].Sanction.Until.Equal(end) {
			t.Errorf("states[0].Sanction.Until: got %v, want %v", states[0].Sanction.Until, end)
		}
		if !states[1].Joined {
			t.Error("states[1].Joined: got false, want true")
		}
		if got := time.Since(end); got > 100*time.Millisecond {
			t.Errorf("time.Since(end): got %v, want at most %v", got, 100*time.Millisecond)
		}
	})
}

func TestLostRoomDoesNotDelayMove(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		mia := withModerator(t, s)
		eve := dial(t, s, as("eve"), func(c *client.Config) { c.Endpoints = []string{"ws://old"} })
		join(t, eve, "lobby", client.JoinOptions{Rejoin: true})
		if _, err := mia.Ban(t.Context(), "eve", 0, ""); err != nil {
			t.Fatal(err)
		}
		s.Push("ws://old", requestMove(&wire.Reconnect{Endpoints: []string{edgeB}}))
		settle(100 * time.Millisecond)
		if at := eve.Session().Endpoint; at != edgeB {
			t.Errorf("connected to %s", at)
		}
	})
}

func TestCallIsNotRepeatedAsAnotherUser(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		var user atomic.Value
		user.Store("mia")
		c := dial(t, s, func(c *client.Config) {
			c.Token = func(context.Context) (string, error) { return user.Load().(string), nil }
		})
		room, _ := join(t, c, "lobby", client.JoinOptions{})
		bans := countCommands(s, func(f *wire.ClientFrame) bool { return f.GetModerate() != nil })
		s.Down(edgeA)
		settle(0)
		time.AfterFunc(time.Second, func() { user.Store("ann"); s.Up(edgeA) })
		if _, err := room.Ban(t.Context(), "eve", 0, ""); !errors.Is(err, client.ErrUserChanged) {
			t.Errorf("got %v", err)
		}
		settle(time.Second)
		if got := room.State(); bans.Load() != 0 || got.User != "ann" {
			t.Errorf("%d bans were sent; the state is %+v", bans.Load(), got)
		}
	})
}

func TestCommandOfUnknownAuthorIsNotSent(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		c := dial(t, s)
		room, _ := join(t, c, "lobby", client.JoinOptions{})
		s.Down(edgeA)
		settle(0)

		publish := func(text string) <-chan error {
			result := make(chan error, 1)
			go func() {
				_, err := room.Publish(t.Context(), client.Message{Text: text})
				result <- err
			}()
			settle(0)
			return result
		}

		// Anybody may have had the device between the two calls of Reconnect.
		before := publish("before")
		c.Reconnect()
		between := publish("between")
		c.Reconnect()
		after := publish("after")
		s.Up(edgeA)

		if err := <-between; !errors.Is(err, client.ErrUserChanged) {
			t.Errorf("between the calls: got %v, want ErrUserChanged", err)
		}
		if err := <-before; err != nil {
			t.Errorf("before the calls: %v", err)
		}
		if err := <-after; err != nil {
			t.Errorf("after the calls: %v", err)
		}
	})
}

func TestReconnectReplacesAConnectionThatIsBeingOpened(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		var user atomic.Value
		user.Store("ann")
		c := dial(t, s, func(c *client.Config) {
			c.Token = func(context.Context) (string, error) {
				defer time.Sleep(3 * time.Second)
				return user.Load().(string), nil
			}
		})
		s.Break()
		settle(2 * time.Second)
		user.Store("bob")
		c.Reconnect()
		settle(10 * time.Second)
		if got := c.Session().User; got != "bob" {
			t.Errorf("connected as %q", got)
		}
	})
}

// stalling is a Dialer whose connections write nothing while stalled is open.
type stalling struct {
	*clienttest.Server
	stalled atomic.Pointer[chan struct{}]
}

type stallingConn struct {
	client.Conn
	d *stalling
}

func (d *stalling) Dial(ctx context.Context, endpoint string) (client.Conn, error) {
	conn, err := d.Server.Dial(ctx, endpoint)
	return stallingConn{conn, d}, err
}

func (c stallingConn) WriteFrames(frames []byte) error {
	if stalled := c.d.stalled.Load(); stalled != nil {
		<-*stalled
	}
	return c.Conn.WriteFrames(frames)
}

func TestCancelledCallIsNotSent(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		d := &stalling{Server: s}
		c := dial(t, s, func(c *client.Config) { c.Dialer = d })
		room, _ := join(t, c, "lobby", client.JoinOptions{})
		sent := countCommands(s, func(f *wire.ClientFrame) bool { return f.GetPing() == nil && f.GetPublish().GetText() != "wanted" })
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_, joinErr := c.Join(ended, "studio", client.JoinOptions{}, client.Events{})
		_, publishErr := room.Publish(ended, client.Message{Text: "late"})
		_, historyErr := room.History(ended, client.HistoryOptions{})
		for _, err := range []error{joinErr, publishErr, historyErr, room.Unban(ended, "eve"), room.React(ended, "heart", 1)} {
			if !errors.Is(err, context.Canceled) {
				t.Errorf("got %v", err)
			}
		}

		// This ban waits between two publishes, behind a write that does not return.
		stall, v := make(chan struct{}), &verdicts{}
		d.stalled.Store(&stall)
		wanted := func() { _ = room.PublishAsync(client.Message{Text: "wanted"}, v.take) }
		wanted()
		settle(0)
		wanted()
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := room.Ban(short, "eve", 0, ""); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		wanted()
		close(stall)
		settle(time.Second)
		if acks, _ := v.get(); sent.Load() != 0 || len(acks) != 3 {
			t.Errorf("%d commands were sent too late; %d of 3 publishes are acknowledged", sent.Load(), len(acks))
		}
	})
}

func TestPublishSendsDeadline(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		notice := countCommands(s, func(f *wire.ClientFrame) bool { return f.GetPublish().GetTimeoutMs() == 2000 })
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := dial(t, s).Publish(ctx, "lobby", client.Message{Text: "hi"}); err != nil || notice.Load() != 1 {
			t.Errorf("%d publishes with the context's timeout, %v", notice.Load(), err)
		}
	})
}

func TestInputIsNotTurnedIntoSomethingElse(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		mia, ctx := withModerator(t, s), t.Context()
		_, negative := mia.Ban(ctx, "eve", -time.Second, "it would last for ever")
		_, reason := mia.Mute(ctx, "eve", 0, "\xff")
		_, cursor := mia.Members(ctx, strings.Repeat("x", protocol.MaxClientFrame), 0) // the server would close the connection
		_, epoch := mia.History(ctx, client.HistoryOptions{Epoch: "\xff"})
		for i, err := range []error{negative, mia.Slow(ctx, -time.Second), reason, cursor, epoch} {
			if !errors.Is(err, &protocol.Error{Code: protocol.BadArgument}) {
				t.Errorf("call %d: %v", i, err)
			}
		}
	})
}

func TestReadingBackwardEndsAtTheEndOfATrimmedHistory(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		appendMessages(s, 10)
		s.Trim("lobby", 6)
		page, err := dial(t, s).History(t.Context(), "lobby", client.HistoryOptions{From: 5, Reverse: true})
		if err != nil {
			t.Fatalf("got %v, want no error", err)
		}
		if page.More {
			t.Error("page.More: got true, want false")
		}
		if len(page.Messages) != 0 {
			t.Fatalf("page.Messages: got %d, want 0: %+v", len(page.Messages), page.Messages)
		}
		if page.First != 6 {
			t.Errorf("page.First: got %v, want 6", page.First)
		}
		if page.Head != 10 {
			t.Errorf("page.Head: got %v, want 10", page.Head)
		}
	})
}

func TestLiveMarksOnlyNewMessages(t *testing.T) {
	both(t, func(t *testing.T, s *clienttest.Server) {
		appendMessages(s, 1)
		_, got := join(t, dial(t, s), "lobby", client.JoinOptions{Recent: 5})
		appendMessages(s, 1)
		settle(0)
		s.Break()
		appendMessages(s, 1)
		settle(5 * time.Second)
		appendMessages(s, 1)
		settle(0)
		var live []bool
		for _, m := range got.messages {
			live = append(live, m.Live)
		}
		if !slices.Equal(live, []bool{false, true, false, true}) {
			t.Errorf("live: %v", live)
		}
	})
}
