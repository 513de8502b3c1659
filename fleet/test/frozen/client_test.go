package frozen

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// A client uses a cluster through commands and HTTP, which are the same in every release.
type client struct {
	t        *testing.T
	barrage  func(args ...string) (stdout []byte, err error)
	edge     string // the base URL of the server API and of tracks
	tokenKey string // the file of the key that signs tokens
	token    string
}

// as returns a client whose token is signed with these flags of "barrage token sign".
func (c client) as(flags string) client {
	c.t.Helper()
	c.token = strings.TrimSpace(string(c.run("token sign "+flags+" --key", c.tokenKey)))
	return c
}

func (c client) backEnd() client {
	c.t.Helper()
	return c.as("--user shop --room *=join,speak,history,moderate,manage")
}

func (c client) member(user string) client {
	c.t.Helper()
	return c.as("--room *=member --tag subscriber --badge gold --color #1e90ff --user " + user)
}

// run runs a command that must succeed. words is split at spaces, and args is not.
func (c client) run(words string, args ...string) []byte {
	c.t.Helper()
	out, err := c.barrage(append(strings.Fields(words), args...)...)
	if err != nil {
		c.t.Fatalf("barrage %s: %v", words, err)
	}
	return out
}

// try sends a request such as "GET /v1/rooms", and returns the status and the body.
func (c client) try(request, body string) (int, []byte) {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.edge+path, strings.NewReader(body))
	check(c.t, err)
	req.Header.Set("Authorization", "Bearer "+c.token)
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	check(c.t, err)
	defer res.Body.Close()
	response, err := io.ReadAll(res.Body)
	check(c.t, err)
	return res.StatusCode, response
}

// send sends a request that must succeed.
func (c client) send(request, body string) []byte {
	c.t.Helper()
	status, response := c.try(request, body)
	if status != http.StatusOK {
		c.t.Fatalf("%s %s: status %d: %s", request, body, status, response)
	}
	return response
}

// query returns the JSON response to a GET request or a command.
func (c client) query(query string) any {
	c.t.Helper()
	if strings.HasPrefix(query, "GET ") {
		return decode[any](c.t, c.send(query, ""))
	}
	return decode[any](c.t, c.run(query+" -o json"))
}

func (c client) publish(room, text string) (seq int) {
	c.t.Helper()
	response := c.send("POST /v1/rooms/"+room+"/messages", fmt.Sprintf(`{"text": %q}`, text))
	return decode[struct{ Seq int }](c.t, response).Seq
}

// publishFails expects the error with the given name.
func (c client) publishFails(room, text, name string) {
	c.t.Helper()
	_, response := c.try("POST /v1/rooms/"+room+"/messages", fmt.Sprintf(`{"text": %q}`, text))
	if decode[struct{ Name string }](c.t, response).Name != name {
		c.t.Fatalf("publish %q to %s: got %s, want the error %s", text, room, response, name)
	}
}

// decideOldest approves or denies the oldest item that waits in a review queue.
func (c client) decideOldest(room, action string) {
	c.t.Helper()
	queue := decode[struct{ Items []struct{ ID int } }](c.t, c.send("GET /v1/rooms/"+room+"/review", ""))
	if len(queue.Items) == 0 {
		c.t.Fatalf("the review queue of %s is empty", room)
	}
	c.send("POST /v1/rooms/"+room+"/moderation", fmt.Sprintf(`{"action": %q, "item": %d}`, action, queue.Items[0].ID))
}

func (c client) importComments(track string) (imported int) {
	c.t.Helper()
	out := c.run("track import "+track+" testdata/input/comments.xml -o json", "--server", c.edge, "--token", c.token)
	return decode[struct{ Imported int }](c.t, out).Imported
}

func decode[T any](t *testing.T, data []byte) (v T) {
	t.Helper()
	if err := json.Unmarshal(data, &v); err != nil {
		t.Fatalf("%v: %s", err, data)
	}
	return v
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
