// Shop publishes, reads and moderates through the server API.
// Set API and TOKEN: see docs/guide/server-api.md.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"slices"
)

func call(method, path string, body, answer any) {
	var content bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&content).Encode(body); err != nil {
			log.Fatal(err)
		}
	}

	request, err := http.NewRequestWithContext(context.Background(), method, os.Getenv("API")+path, &content)
	if err != nil {
		log.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+os.Getenv("TOKEN"))

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		var refusal struct{ Name, Message, Hint string }
		err := json.NewDecoder(response.Body).Decode(&refusal)
		log.Fatal(response.Status, " ", refusal, " ", err)
	}
	if err := json.NewDecoder(response.Body).Decode(answer); err != nil {
		log.Fatal(err)
	}
}

type object = map[string]any

type message struct {
	Text, Gone string
	Retracts   uint64
}

func main() {
	var ignored object
	call("POST", "/rooms/live:42/messages", object{"text": "Sold out!", "key": "order-1042"}, &ignored)

	var batch struct{ Results []struct{ Error object } }
	call("POST", "/messages", object{"messages": []object{{"rooms": []string{"live:42", "live:43"}, "text": "Back at 8", "key": "break-7"}}}, &batch)
	for _, result := range batch.Results { // a batch has status 200 even if some of its messages were refused
		if result.Error != nil {
			log.Fatal(result.Error)
		}
	}

	var page struct{ Messages []message }
	call("GET", "/rooms/live:42/messages?reverse=true&limit=10", nil, &page)

	var members struct{ Total int }
	call("GET", "/rooms/live:42/members", nil, &members)

	call("POST", "/rooms/live:42/moderation", object{"action": "mute", "user": "bob", "duration_ms": 600_000, "keep_longer": true}, &ignored)

	visible := slices.DeleteFunc(page.Messages, func(m message) bool { return m.Gone != "" || m.Retracts != 0 })
	fmt.Fprintln(os.Stdout, members.Total, visible)
}
