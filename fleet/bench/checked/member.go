package checked

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/history"
)

// MemberConfig describes a member. Its callbacks may be nil.
type MemberConfig struct {
	Name   string // of the user; unique in the group
	Room   string
	Client client.Config

	OnResult   func(Result)
	OnGap      func(client.Gap)
	OnRoomLost func(error) // the SDK will not join the room again
	OnPresence func(client.Presence)
}

// A Result is the outcome of a publish.
type Result struct {
	ID    string
	Began time.Time
	Err   error // nil: the message was acknowledged
}

// Refused reports whether the message is certainly not in the log.
func (r Result) Refused() bool {
	if errors.Is(r.Err, client.ErrOutcomeUnknown) {
		return false
	}
	var refusal *protocol.Error
	return errors.As(r.Err, &refusal) || errors.Is(r.Err, client.ErrNotSent) || errors.Is(r.Err, client.ErrFull)
}

// A Member is one client in one room. Only one goroutine at a time may publish through it.
type Member struct {
	Name   string
	Room   string
	Client *client.Client
	Joined *client.Room

	group    *Group
	onResult func(Result)
	sent     int
}

func (g *Group) join(ctx context.Context, cfg MemberConfig) (*Member, error) {
	conn, err := client.Dial(ctx, cfg.Client)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cfg.Name, err)
	}

	m := &Member{Name: cfg.Name, Room: cfg.Room, Client: conn, group: g, onResult: cfg.OnResult}
	m.record(history.Event{Kind: history.Join})

	m.Joined, err = conn.Join(ctx, m.Room, client.JoinOptions{}, client.Events{
		OnPresence: cfg.OnPresence,
		OnMessages: func(list []client.Message) {
			g.Delivered.Add(int64(len(list)))
			for _, msg := range list {
				m.record(history.Event{Kind: history.Deliver, Epoch: msg.Epoch, Seq: msg.Seq, ID: g.idOf(msg)})
			}
		},
		OnGap: func(gap client.Gap) {
			m.record(history.Event{Kind: history.Gap, Epoch: gap.Epoch, First: gap.First, Last: gap.Last, Reason: gap.Reason})
			if cfg.OnGap != nil {
				cfg.OnGap(gap)
			}
		},
		OnState: func(s client.RoomState) {
			if s.Joined {
				m.record(history.Event{Kind: history.Reconnect})
			}
			if s.Err != nil && cfg.OnRoomLost != nil {
				cfg.OnRoomLost(s.Err)
			}
		},
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("join %s to %s: %w", m.Name, m.Room, err), conn.Close())
	}
	return m, nil
}

// Publish sends the member's next message, and does not wait for the result. The id and the key
// of its n-th message are "NAME/n". Cancelling ctx does not cancel the publish.
func (m *Member) Publish(ctx context.Context) {
	g := m.group
	msg := m.next()
	began := time.Now()

	g.pending.Add(1)
	done := func(ack client.Ack, err error) {
		m.settle(msg.Key, began, ack, err)
		g.pending.Add(-1)
	}

	err := m.Joined.PublishAsync(msg, func(ack client.Ack, err error) {
		if !g.options.Retry || !errors.Is(err, client.ErrOutcomeUnknown) {
			done(ack, err)
			return
		}
		g.retries.Go(func() { done(m.Joined.Publish(context.WithoutCancel(ctx), msg)) })
	})
	if err != nil {
		done(client.Ack{}, err)
	}
}

// Republish sends an earlier message again, like an application that has missed the
// acknowledgement. It waits for the result.
func (m *Member) Republish(ctx context.Context, id string) error {
	began := time.Now()
	ack, err := m.Joined.Publish(ctx, m.message(id))
	m.settle(id, began, ack, err)
	return err
}

func (m *Member) next() client.Message {
	m.sent++
	m.group.Sent.Add(1)
	return m.message(fmt.Sprintf("%s/%d", m.Name, m.sent))
}

// message returns the message with an id, and records that it is sent.
func (m *Member) message(id string) client.Message {
	m.record(history.Event{Kind: history.Send, User: m.Name, Key: id, ID: id})
	return client.Message{Key: id, Kind: "chat", Text: id + m.group.options.Padding}
}

// idOf returns the id of a message that was received.
func (g *Group) idOf(msg client.Message) string {
	if g.options.Padding == "" {
		return msg.Text
	}
	id, _, _ := strings.Cut(msg.Text, " ")
	return id
}

// settle records the result of a publish.
func (m *Member) settle(id string, began time.Time, ack client.Ack, err error) {
	result := Result{ID: id, Began: began, Err: err}
	switch {
	case err == nil:
		m.record(history.Event{Kind: history.Ack, User: m.Name, Key: id, ID: id, Seq: ack.Seq, Epoch: ack.Epoch})
		m.group.Acked.Add(1)
	case result.Refused():
		m.record(history.Event{Kind: history.Refused, ID: id})
	default:
		m.record(history.Event{Kind: history.Unknown, ID: id})
	}

	if m.onResult != nil {
		m.onResult(result)
	}
}

func (m *Member) record(e history.Event) {
	e.Client = m.Name
	e.Room = m.Room
	m.group.History.Add(e)
}
