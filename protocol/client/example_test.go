package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/wire"
)

func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(client.Config{
		Endpoints: []string{"wss://eu.example.com", "wss://us.example.com"},
		Token:     func(context.Context) (string, error) { return "alice", nil },
		Dialer:    clienttest.New(), // leave it out to reach a real service
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()

	got := make(chan client.Message, 1)
	room, err := c.Join(ctx, "lobby", client.JoinOptions{Recent: 50}, client.Events{
		OnMessages: func(ms []client.Message) {
			for _, m := range ms {
				got <- m
			}
		},
		OnGap: func(g client.Gap) { fmt.Println("missed", g.Count(), "messages:", g.Reason) },
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	ack, err := room.Publish(ctx, client.Message{Text: "hello"})
	if err != nil {
		fmt.Println(err) // errors.Is(err, client.ErrOutcomeUnknown): it may have been accepted
		return
	}
	m := <-got
	fmt.Println(ack.Seq, m.Sender, m.Text)
	// Output: 1 alice hello
}

// connectAs connects a user to a fake server, which treats the token as the user's id.
func connectAs(ctx context.Context, server *clienttest.Server, user string) *client.Client {
	c, err := client.Dial(ctx, client.Config{
		Endpoints: []string{"wss://chat.example.com/v1/ws"},
		Token:     func(context.Context) (string, error) { return user, nil },
		Dialer:    server,
	})
	if err != nil {
		log.Fatal(err)
	}
	return c
}

// A message that is published twice under one key is stored once.
func ExampleClient_Publish() {
	ctx := context.Background()
	c := connectAs(ctx, clienttest.New(), "shop")
	defer c.Close()

	for range 2 {
		ack, err := c.Publish(ctx, "live:42", client.Message{Text: "Sold out!", Key: "order-1042"})
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println("seq", ack.Seq, "duplicate", ack.Duplicate)
	}
	// Output:
	// seq 1 duplicate false
	// seq 1 duplicate true
}

// The error of a publish reports whether the message may have been stored.
func ExampleClient_Publish_errors() {
	ctx := context.Background()
	server := clienttest.New()
	server.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
		if f.GetPublish() == nil {
			return nil // the server responds as usual
		}
		return clienttest.Refusal(protocol.Errorf(protocol.Muted, "you are muted"))
	}
	c := connectAs(ctx, server, "eve")
	defer c.Close()

	_, err := c.Publish(ctx, "lobby", client.Message{Text: "hello"})
	var refusal *protocol.Error
	switch {
	case err == nil:
		fmt.Println("stored")
	case errors.Is(err, client.ErrOutcomeUnknown):
		fmt.Println("may be stored: retry with the same key")
	case errors.As(err, &refusal):
		fmt.Println("refused:", refusal.Code.Name())
	default:
		fmt.Println("not sent:", err)
	}
	// Output: refused: muted
}

// A program that has saved its position continues there after a restart. Messages that have
// left the room's history in the meantime are reported as a gap.
func ExampleClient_Join_resume() {
	ctx := context.Background()
	server := clienttest.New()
	c := connectAs(ctx, server, "bot")
	defer c.Close()

	ack, err := c.Publish(ctx, "lobby", client.Message{Text: "one"})
	if err != nil {
		fmt.Println(err)
		return
	}
	saved := client.Position{Epoch: ack.Epoch, Seq: ack.Seq} // or Room.Position
	server.Append("lobby", &wire.Message{Text: "two"})
	server.Append("lobby", &wire.Message{Text: "three"})
	server.Trim("lobby", 3)

	events := make(chan string, 2)
	_, err = c.Join(ctx, "lobby", client.JoinOptions{Since: &saved}, client.Events{
		OnGap: func(g client.Gap) { events <- fmt.Sprintf("missed %d: %s", g.Count(), g.Reason) },
		OnMessages: func(ms []client.Message) {
			for _, m := range ms {
				events <- fmt.Sprintf("message %d: %s", m.Seq, m.Text)
			}
		},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(<-events)
	fmt.Println(<-events)
	// Output:
	// missed 1: trimmed
	// message 3: three
}

// History can be read without joining the room.
func ExampleClient_History() {
	ctx := context.Background()
	server := clienttest.New()
	for _, text := range []string{"one", "two", "three"} {
		server.Append("lobby", &wire.Message{Text: text})
	}
	c := connectAs(ctx, server, "alice")
	defer c.Close()

	page, err := c.History(ctx, "lobby", client.HistoryOptions{From: 1, Limit: 2})
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, m := range page.Messages {
		fmt.Println(m.Seq, m.Text)
	}
	fmt.Println("more:", page.More)
	// Output:
	// 1 one
	// 2 two
	// more: true
}
