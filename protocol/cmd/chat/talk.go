package chat

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// kindAction is the kind of a message that says what its sender does (/me).
const kindAction = "action"

// A talk is one user's chat, in one room at a time. The client's callbacks run on one
// goroutine, the commands on another.
type talk struct {
	screen *screen
	json   io.Writer // receives the messages as JSON lines; if nil, they appear on the screen

	// finish compares these two, in order to wait until the user's last message has been shown.
	acked    atomic.Uint64 // the highest seq that was acknowledged
	received atomic.Uint64 // the seq of the last message that was received

	client *client.Client
	stop   context.CancelFunc

	authors authors
	sending sync.WaitGroup // publishes without a result

	mu          sync.Mutex // guards the fields below
	room        *client.Room
	roomName    string // of the room
	members     uint64
	lossShown   bool   // the loss of the connection was shown
	greeted     bool   // the room's first state was shown
	ownUser     string // user id
	isModerator bool   // the user moderates the room and sees the numbers of messages
	gapShown    bool   // the next gap was announced already
}

// enter joins a room and leaves the previous one.
func (t *talk) enter(ctx context.Context, name string) error {
	t.mu.Lock()
	previousRoom := t.room
	t.room = nil
	t.roomName = name
	t.greeted = false
	t.ownUser = t.client.Session().User
	t.mu.Unlock()

	if previousRoom != nil {
		if err := previousRoom.Leave(ctx); err != nil {
			return err
		}
	}

	room, err := t.client.Join(ctx, name, client.JoinOptions{Recent: recent}, client.Events{
		OnMessages: t.messages,
		OnGap:      t.gap,
		OnPresence: t.presence,
		OnState:    t.roomState,
		OnSanction: t.sanction,
		OnDenial:   t.denial,
	})
	if err != nil {
		return err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.room = room
	return nil
}

// converse handles the lines typed until the input ends, then waits for pending messages.
func (t *talk) converse(ctx context.Context, lines <-chan string) error {
	for {
		select {
		case line, ok := <-lines:
			if !ok {
				t.finish(ctx)
				return nil
			}
			if err := t.handleLine(ctx, line); errors.Is(err, errQuit) {
				t.finish(ctx)
				return nil
			} else if err != nil && ctx.Err() == nil {
				t.screen.note("%s", clean(err.Error()))
			}
		case <-ctx.Done():
			if st := t.client.State(); st.Phase == client.Closed && !errors.Is(st.Err, context.Canceled) {
				return st.Err
			}
			return nil
		}
	}
}

// echoWait bounds the wait for the user's last message to come back: a sample may leave it out.
const echoWait = time.Second

// finish waits for pending publishes.
func (t *talk) finish(ctx context.Context) {
	done := make(chan struct{})
	go func() {
		t.sending.Wait() // ends when all have a result, at the latest when the client closes
		close(done)
	}()

	timeout := time.NewTimer(closeWait)
	defer timeout.Stop()
	select {
	case <-done:
	case <-timeout.C:
		t.screen.note("left before all messages were acknowledged")
		return
	case <-ctx.Done():
	}

	// A message comes back a moment after its acknowledgement, and a script expects to see it.
	for end := time.Now().Add(echoWait); t.received.Load() < t.acked.Load() && time.Now().Before(end) && ctx.Err() == nil; {
		time.Sleep(echoWait / 100)
	}
}

// say publishes a message.
func (t *talk) say(kind, text string) error {
	t.mu.Lock()
	name := t.roomName
	t.mu.Unlock()

	t.sending.Add(1)
	err := t.client.PublishAsync(name, client.Message{Kind: kind, Text: text}, func(ack client.Ack, err error) {
		defer t.sending.Done()
		t.acked.Store(max(t.acked.Load(), ack.Seq))
		if ack.Verdict == protocol.VerdictMask {
			t.screen.note("the room's filter replaced words: %q", shorten(clean(ack.Text)))
		}
		if err != nil {
			t.screen.note("%s: %q", describeFailure(err), shorten(clean(text)))
		}
	})
	if err != nil {
		t.sending.Done()
	}
	return err
}

// describeFailure describes what happened to a message that was not acknowledged.
func describeFailure(err error) string {
	var e *protocol.Error
	switch {
	case errors.Is(err, client.ErrOutcomeUnknown):
		return "not acknowledged, but may have been sent"
	case errors.As(err, &e) && e.Message != "":
		return "not sent, " + clean(e.Message)
	case errors.As(err, &e):
		return "not sent, " + strings.ReplaceAll(e.Code.Name(), "_", " ")
	case errors.Is(err, client.ErrTimeout):
		return "not sent, there was no connection"
	}
	return "not sent"
}

func shorten(s string) string {
	if r := []rune(s); len(r) > 40 {
		return string(r[:40]) + "…"
	}
	return s
}

func (t *talk) messages(ms []client.Message) {
	if len(ms) > 0 {
		// Deferred, so that finish does not let the program exit before the messages are printed.
		defer t.received.Store(ms[len(ms)-1].Seq)
	}
	t.mu.Lock()
	ownUser := t.ownUser
	isModerator := t.isModerator
	t.mu.Unlock()

	now := time.Now()
	for _, m := range ms {
		switch {
		case t.json != nil:
			t.printJSON(m)
		case m.Cleared:
			t.screen.note("the room was cleared by %s%s", clean(cmp.Or(m.Name, m.Sender)), because(m.Text))
		case m.Purge == protocol.PurgeAll:
			t.screen.note("the room was deleted by %s%s", clean(m.Sender), because(m.Text))
		case m.Purge != "":
			t.screen.note("all messages of %s were retracted by %s%s", clean(m.Purge), clean(cmp.Or(m.Name, m.Sender)), because(m.Text))
		case m.Retracts != 0:
			t.screen.note("message %d was retracted by %s%s", m.Retracts, clean(cmp.Or(m.Name, m.Sender)), because(m.Text))
		case m.Gone == protocol.GoneWithheld: // not shown at all
		default:
			t.authors.add(m.Sender, m.Name)
			t.screen.print(t.formatMessage(m, ownUser, isModerator, now))
		}
	}
}

// printJSON prints a message as one line, with the members that "barrage room history" has.
func (t *talk) printJSON(m client.Message) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_ = json.NewEncoder(t.json).Encode(struct { // as on the screen, a closed output does not end the chat
		Room     string    `json:"room"`
		Seq      uint64    `json:"seq"`
		Time     time.Time `json:"time"`
		Sender   string    `json:"sender"`
		Name     string    `json:"name,omitempty"`
		Kind     string    `json:"kind,omitempty"`
		Text     string    `json:"text,omitempty"`
		Data     []byte    `json:"data,omitempty"`
		Retracts uint64    `json:"retracts,omitempty"`
		Purge    string    `json:"purge,omitempty"`
		Cleared  bool      `json:"cleared,omitempty"`
		ReplyTo  uint64    `json:"reply_to,omitempty"`
		Gone     string    `json:"gone,omitempty"`
		Shadow   bool      `json:"shadow,omitempty"`
	}{t.roomName, m.Seq, m.Time.UTC(), m.Sender, m.Name, m.Kind, m.Text, m.Data, m.Retracts, m.Purge, m.Cleared, m.ReplyTo, m.Gone, m.Shadow})
}

// formatMessage formats one message: 14:05 alice: hello. Moderators see its number too.
func (t *talk) formatMessage(m client.Message, ownUser string, isModerator bool, now time.Time) string {
	name := cmp.Or(clean(m.Name), clean(m.Sender))
	mine := m.Sender == ownUser && ownUser != ""
	mark := " "
	if mine {
		mark = "›"
	}

	text := clean(m.Text)
	if text == "" && len(m.Data) > 0 {
		text = t.screen.dim(fmt.Sprintf("[%s of %s]", human.Size(len(m.Data)), clean(cmp.Or(m.Kind, "data"))))
	}
	switch {
	case m.Gone != "":
		text = t.screen.dim("[retracted]")
	case m.Shadow:
		text += t.screen.dim(" [only its sender and moderators see this]")
	}

	at := t.screen.dim(clock(m.Time, now))
	if isModerator {
		at += t.screen.dim(fmt.Sprintf(" #%d", m.Seq))
	}
	if m.Kind == kindAction {
		return fmt.Sprintf("%s %s* %s %s", at, mark, t.screen.name(m.Sender, name, mine), text)
	}
	return fmt.Sprintf("%s %s%s: %s", at, mark, t.screen.name(m.Sender, name, mine), text)
}

func (t *talk) gap(g client.Gap) {
	t.mu.Lock()
	shown := t.gapShown
	t.gapShown = false
	t.mu.Unlock()

	if shown {
		return
	}
	if g.Reason == "epoch" {
		t.screen.note("the room was re-created; earlier messages are gone")
		return
	}
	t.screen.note("%s skipped (%s)", count(g.Count(), "message was", "messages were"), clean(g.Reason))
}

func (t *talk) presence(p client.Presence) {
	t.mu.Lock()
	t.members = p.Members
	prompt := t.promptLocked()
	t.mu.Unlock()

	t.screen.prompt(prompt)
	for _, m := range p.Joined {
		t.screen.note("%s joined", clean(cmp.Or(m.Name, m.User)))
	}
	for _, m := range p.Left {
		t.screen.note("%s left", clean(cmp.Or(m.Name, m.User)))
	}
}

func (t *talk) promptLocked() string {
	return fmt.Sprintf("%s (%d)> ", clean(t.roomName), t.members)
}

// onConnectionState shows that the connection is lost. It shows later attempts to connect only
// if the wait is noticeable.
func (t *talk) onConnectionState(s client.State) {
	switch s.Phase {
	case client.Waiting:
		t.mu.Lock()
		shown := t.lossShown
		t.lossShown = true
		greeted := t.greeted
		t.mu.Unlock()

		switch {
		case !greeted && !shown:
			t.screen.note("cannot connect: %s; retrying %s", clean(s.Err.Error()), formatWait(s.Retry))
		case !shown:
			t.screen.note("connection lost, retrying %s", formatWait(s.Retry))
		case s.Retry >= time.Second:
			t.screen.note("still no connection, retrying %s", formatWait(s.Retry))
		}
	case client.Closed:
		if !errors.Is(s.Err, context.Canceled) {
			t.stop()
		}
	case client.Connecting, client.Connected:
	}
}

func (t *talk) roomState(s client.RoomState) {
	if errors.Is(s.Err, client.ErrClosed) {
		return // the command ends and prints the reason
	}
	if s.Err != nil {
		t.screen.note("you are no longer in the room: %s", clean(s.Err.Error()))
		return
	}
	if !s.Joined {
		return
	}

	t.mu.Lock()
	t.members = s.Members
	first := !t.greeted
	reconnected := t.lossShown
	t.greeted = true
	t.lossShown = false
	// The note below says how many messages were missed, so the gap callback that follows must not repeat it.
	t.gapShown = !first && reconnected && s.Missed > 0
	t.isModerator = s.Can.Moderate
	name := clean(t.roomName)
	prompt := t.promptLocked()
	t.mu.Unlock()

	t.screen.prompt(prompt)
	switch {
	case first:
		t.screen.note("%s, %s here%s; type /help for commands", name, count(max(s.Members, 1), "member", "members"), survives(s.Survive))
	case reconnected && s.Missed > 0:
		t.screen.note("reconnected, %s missed", count(s.Missed, "message", "messages"))
	case reconnected:
		t.screen.note("reconnected, no messages missed")
	}
}

func survives(what string) string {
	if what == "" {
		return ""
	}
	return ", survives the loss of a " + clean(what)
}
