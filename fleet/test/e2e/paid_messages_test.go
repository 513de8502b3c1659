package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The shop prints what the guide's functions do with the money, or "retry" if they fail.
const (
	shopPayments = `
export const charge = (id) => console.log("charge", id);
export const release = (id) => console.log("release", id);`

	shopMain = `
import { readFileSync } from "node:fs";
import * as paid from "./paid.js";
await paid[process.argv[2]](JSON.parse(readFileSync("input.json"))).catch(() => console.log("retry"));`
)

// A shop runs the functions under "Paid messages" in the guide to a streaming site.
type shop struct {
	reader    *guideReader
	createdMS int64

	mu     sync.Mutex        // guards events
	events []json.RawMessage // that its webhook has received
}

// The guide's functions charge for a paid message exactly if viewers get it.
func TestPaidMessages(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s, d := startShop(t)
	r := s.reader

	s.wantOrder(t, "stored", "Go, go, go!", "charge stored")
	s.wantOrder(t, "stored", "Go, go, go!", "charge stored")
	s.wantOrder(t, "blocked", "oh zounds", "release blocked")
	s.wantOrder(t, "shadowed", "oh phooey", "release shadowed")
	s.wantOrder(t, "shadowed", "oh phooey", "release shadowed")

	for _, held := range []struct{ id, text, decision, want string }{
		{"approved", "oh gadzooks", "approve", "charge approved"},
		{"denied", "gadzooks, no", "deny", "release denied"},
	} {
		s.wantOrder(t, held.id, held.text, "")
		s.wantOrder(t, held.id, held.text, "")
		s.decide(t, held.decision)
		if got := s.call(t, "settleHeld", s.awaitDecision(t, held.id)); got != held.want {
			t.Errorf("the event of order %q: got %q, want %q", held.id, got, held.want)
		}
		s.wantOrder(t, held.id, held.text, held.want) // a late retry agrees with the event
	}

	// The message is stored, but a proxy loses the response. Then the token is invalid, and the user is muted.
	edge := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: d.pages[0]})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		edge.ServeHTTP(httptest.NewRecorder(), request)
		http.Error(w, `{"message": "upstream timed out"}`, http.StatusGatewayTimeout)
	}))
	defer proxy.Close()

	r.run("export API=" + proxy.URL + "/v1")
	s.wantOrder(t, "unknown", "Anybody there?", "retry")
	r.run("export API=http://127.0.0.1:8080/v1 VALID=$TOKEN TOKEN=invalid")
	s.wantOrder(t, "unknown", "Anybody there?", "retry")
	r.run("export TOKEN=$VALID; barrage room mute live:42 sue")
	s.wantOrder(t, "unknown", "Anybody there?", "charge unknown")
	s.wantOrder(t, "muted", "Let me speak", "release muted")

	history := r.run("barrage room history live:42")
	for text, want := range map[string]int{"Go, go, go!": 1, "oh gadzooks": 1, "Anybody there?": 1, "zounds": 0, "gadzooks, no": 0, "Let me speak": 0} {
		if got := strings.Count(history, text); got != want {
			t.Errorf("the room has %q %d times, want %d:\n%s", text, got, want, history)
		}
	}
}

func startShop(t *testing.T) (*shop, *dev) {
	t.Helper()
	need.Program(t, "node")
	need.NPM(t, sdkDir)

	r := readGuide(t, "streaming-site.md")
	r.pending = nil // TestApplicationGuides runs the page's commands
	d := r.useDev()
	s := &shop{reader: r, createdMS: time.Now().UnixMilli()}

	esbuild, err := filepath.Abs(sdkDir + "/node_modules/.bin/esbuild")
	succeed(t, err)
	r.save("payments.js", shopPayments)
	r.save("main.js", shopMain)
	r.run("'" + esbuild + "' main.js --bundle --platform=node --format=esm --outfile=shop.mjs")

	receiver := httptest.NewServer(s)
	t.Cleanup(receiver.Close)
	r.save("words.txt", "%list 1\nzounds\taction=block\ngadzooks\taction=hold\nphooey\taction=shadow\n")
	r.run(`export API=http://127.0.0.1:8080/v1
		barrage webhook set shop ` + receiver.URL + ` --events 'message.*'
		barrage room policy apply policies.yaml
		barrage filter push words.txt`)

	// The edge and the room's shard learn of the list and the webhook a moment later.
	attempts := 0
	await.True(t, "the webhook gets a held message", func() bool {
		attempts++
		r.run(fmt.Sprintf(`curl -H "Authorization: Bearer $TOKEN" "$API/rooms/live:42/messages" -d '{"text": "gadzooks %d"}'`, attempts))
		return s.findEvent(func(event string) bool { return strings.Contains(event, `"message.held"`) }) != nil
	})
	return s, d
}

// ServeHTTP is the shop's webhook.
func (s *shop) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	var delivery struct {
		Data struct{ Events []json.RawMessage }
	}
	body, _ := io.ReadAll(request.Body) // a part of the body is invalid JSON
	if err := json.Unmarshal(body, &delivery); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = append(s.events, delivery.Data.Events...)
}

func (s *shop) findEvent(matches func(event string) bool) json.RawMessage {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, event := range s.events {
		if matches(string(event)) {
			return event
		}
	}
	return nil
}

// awaitDecision returns the event that approves or denies an order's message.
func (s *shop) awaitDecision(t *testing.T, id string) (event json.RawMessage) {
	t.Helper()
	await.True(t, "the webhook gets the decision", func() bool {
		event = s.findEvent(func(event string) bool {
			return strings.Contains(event, `"key":"`+id+`"`) && !strings.Contains(event, `"message.held"`)
		})
		return event != nil
	})
	return event
}

// decide approves or denies the one message of sue that waits for review.
func (s *shop) decide(t *testing.T, decision string) {
	t.Helper()
	var queue struct {
		Items []struct {
			ID      uint64
			Message struct{ Sender string }
		}
	}
	response := s.reader.run(`curl -H "Authorization: Bearer $TOKEN" "$API/rooms/live:42/review"`)
	succeed(t, json.Unmarshal([]byte(response), &queue))

	var items []uint64
	for _, item := range queue.Items {
		if item.Message.Sender == "sue" {
			items = append(items, item.ID)
		}
	}
	if len(items) != 1 {
		t.Fatalf("sue has %d messages in the review queue, want 1:\n%s", len(items), response)
	}
	s.reader.run(fmt.Sprint("barrage room ", decision, " live:42 ", items[0]))
}

func (s *shop) wantOrder(t *testing.T, id, text, want string) {
	t.Helper()
	order := map[string]any{"id": id, "createdMs": s.createdMS, "room": "live:42", "user": "sue", "name": "Sue", "text": text}
	if got := s.call(t, "settleOrder", order); got != want {
		t.Errorf("order %q: got %q, want %q", id, got, want)
	}
}

func (s *shop) call(t *testing.T, function string, input any) string {
	t.Helper()
	text, err := json.Marshal(input)
	succeed(t, err)
	s.reader.save("input.json", string(text))
	return strings.TrimSpace(s.reader.run("node shop.mjs " + function))
}
