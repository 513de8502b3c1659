// This bot prints a room and replies to "!ping" until it is interrupted. Start "barrage dev",
// then run it. TOKEN holds its token, if the server needs one. See docs/guide/go.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
)

func main() {
	endpoint := flag.String("endpoint", "ws://localhost:8080/v1/ws", "URL of an edge")
	room := flag.String("room", "lobby", "room to join")
	flag.Parse()
	if err := run(*endpoint, *room); err != nil {
		log.Fatal(err)
	}
}

func run(endpoint, room string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	c, err := client.New(client.Config{
		Endpoints: []string{endpoint},
		Token:     func(context.Context) (string, error) { return os.Getenv("TOKEN"), nil },
		OnState:   func(s client.State) { log.Println("connection:", s.Phase) },
	})
	if err != nil {
		return fmt.Errorf("create a client for %s: %w", endpoint, err)
	}
	defer c.Close()

	lost := make(chan error, 1)
	_, err = c.Join(ctx, room, client.JoinOptions{Recent: 10, Rejoin: true}, client.Events{
		OnMessages: func(messages []client.Message) {
			for _, m := range messages {
				show(m)
				if m.Live && m.Retracts == 0 && m.Text == "!ping" { // old questions get no reply
					reply(c, room, m)
				}
			}
		},
		OnGap: func(g client.Gap) { log.Printf("missed %d messages: %s", g.Count(), g.Reason) },
		OnState: func(s client.RoomState) {
			switch {
			case s.Joined:
				log.Printf("in the room as %s; role: %s", s.User, s.Role)
			case s.Rejoining:
				log.Println("waiting to be let in:", s.Err)
			case s.Err != nil: // the room's last event
				lost <- s.Err
			}
		},
	})
	if err != nil {
		return fmt.Errorf("join %s at %s: %w", room, endpoint, err)
	}

	select {
	case <-ctx.Done():
		return nil
	case err := <-lost:
		return fmt.Errorf("stay in %s: %w", room, err)
	}
}

// show prints a message. A program with a list of messages would remove the retracted ones.
func show(m client.Message) {
	switch {
	case m.Purge == protocol.PurgeAll:
		log.Print("all messages were removed")
	case m.Purge != "":
		log.Printf("all messages of %s were removed", m.Purge)
	case m.Retracts != 0:
		log.Printf("message %d was removed", m.Retracts)
	case m.Gone == "": // otherwise it has no content
		log.Printf("%d %s: %s", m.Seq, m.Sender, m.Text)
	}
}

// reply runs in a callback, which must not block, so it uses PublishAsync.
func reply(c *client.Client, room string, to client.Message) {
	// The key is derived from the question, so two copies of the bot that run as the same user reply once.
	pong := client.Message{Text: "pong", Key: fmt.Sprintf("pong-%s-%d", to.Epoch, to.Seq)}
	report := func(_ client.Ack, err error) {
		if err != nil {
			log.Println("reply:", err)
		}
	}
	if err := c.PublishAsync(room, pong, report); err != nil {
		log.Println("reply:", err)
	}
}
