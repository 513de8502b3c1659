// This program is built with the Go SDK of a release. Arguments: endpoint, room, token, lines. It prints the room's first
// message, the refusals of two texts, and its own lines as it receives them.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
)

func main() {
	ctx, lines := context.Background(), os.Args[4:]
	c, err := client.Dial(ctx, client.Config{Endpoints: os.Args[1:2], Token: func(context.Context) (string, error) { return os.Args[3], nil }})
	if err != nil {
		log.Fatal(err)
	}
	texts := make(chan string, 1000)
	room, err := c.Join(ctx, os.Args[2], client.JoinOptions{Recent: 10}, client.Events{OnMessages: func(list []client.Message) {
		for _, m := range list {
			texts <- m.Text
		}
	}})
	if err != nil {
		log.Fatal(err)
	}
	seen := []string{<-texts}
	for _, text := range []string{"coins", "zounds"} {
		var refusal *protocol.Error
		if _, err := room.Publish(ctx, client.Message{Text: text}); errors.As(err, &refusal) {
			seen = append(seen, refusal.Code.Name())
		}
	}
	for _, text := range lines {
		if _, err := room.Publish(ctx, client.Message{Text: text}); err != nil {
			log.Fatal(err)
		}
		seen = append(seen, <-texts)
	}
	if err := json.NewEncoder(os.Stdout).Encode(seen); err != nil {
		log.Fatal(err)
	}
}
