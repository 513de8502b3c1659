package adminapi_test

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/httpapi/signature"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A backEnd is an application that receives events, and fails now and then.
type backEnd struct {
	key signature.Key

	mu       sync.Mutex // guards the fields below
	chance   *rand.Rand
	requests int
	handled  map[string]bool     // ids of events
	seqs     map[string][]uint64 // of the messages, by room
	wrong    []string
}

func (b *backEnd) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the sender was stopped
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests++
	fault := b.chance.IntN(10)
	if fault == 0 {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	var batch struct {
		Data struct {
			Events []struct {
				ID, Type, Room string
				Seq            uint64
			}
		}
	}
	if err := b.key.Verify(r.Header, body, time.Now()); err != nil {
		b.wrong = append(b.wrong, err.Error())
	}
	if err := json.Unmarshal(body, &batch); err != nil {
		b.wrong = append(b.wrong, err.Error())
	}
	for _, e := range batch.Data.Events {
		if !b.handled[e.ID] && e.Type == "message.published" {
			b.handled[e.ID] = true
			b.seqs[e.Room] = append(b.seqs[e.Room], e.Seq)
		}
	}
	if fault == 1 { // handled, but the sender gets no response
		panic(http.ErrAbortHandler)
	}
}

// newest returns the seq of the last message of a room that came for the first time.
func (b *backEnd) newest(room string) uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := len(b.seqs[room]); n > 0 {
		return b.seqs[room][n-1]
	}
	return 0
}

// TestWebhooksSurviveFaults: three federation processes deliver the messages of a real
// cluster. One is stopped, leaders move, and the receiver fails at random.
func TestWebhooksSurviveFaults(t *testing.T) {
	need.Tier(t, need.Slow)
	dir := t.TempDir()
	startRegions(t, dir)
	first, second := startOffice(t, dir, "us"), startOffice(t, dir, "eu")
	b := &backEnd{chance: rand.New(rand.NewPCG(7, 0)), handled: map[string]bool{}, seqs: map[string][]uint64{}} //nolint:gosec // repeatable faults
	server := httptest.NewServer(b)
	defer server.Close()
	_, second.schema = second.doRequest(t, "", "", "GET /v1/openapi.json", "")
	await.True(t, "the webhook is set", func() bool { // the cluster reaches the level of webhooks a moment after its start
		code, response := second.doRequest(t, "ada", "admin", "PUT /v1/webhooks/shop", fmt.Sprintf(`{"url":%q,"rooms":["bench-*"],"events":["message.published"]}`, server.URL))
		if code != http.StatusOK {
			return false
		}
		var err error
		if b.key, err = signature.ParseKey(response["public_key"].(string)); err != nil {
			t.Fatal(err)
		}
		return true
	})
	await.True(t, "a test arrives", func() bool { // even if the receiver fails at first
		code, response := first.doRequest(t, "olga", "operator", "POST /v1/webhooks/shop/test", "")
		return code == http.StatusOK && response["error"] == nil
	})

	ann := second.dial(t, "")
	defer ann.Close()
	const rooms, rounds = 8, 60
	var joined []*client.Room
	last := make([]uint64, rooms) // seq of the newest message
	publish := func(i int) {
		done, err := joined[i].Publish(t.Context(), client.Message{Text: "hello"})
		if err != nil {
			t.Error(err)
		}
		last[i] = done.Seq
	}
	for i := range rooms {
		name := fmt.Sprint("bench-", i)
		r, err := ann.Join(t.Context(), name, client.JoinOptions{}, client.Events{})
		if err != nil {
			t.Fatal(err)
		}
		joined = append(joined, r)
		await.True(t, "the room's shard knows the webhook", func() bool {
			publish(i)
			return b.newest(name) > 0
		})
	}
	for round := range rounds {
		switch round {
		case rounds / 3:
			first.stop()
		case rounds / 2:
			for shard := 1; shard <= 8; shard++ { // some have this leader already, and refuse
				second.doRequest(t, "olga", "operator", fmt.Sprintf("POST /v1/shards/%d/transfer", shard), `{"node":"core-ap"}`)
			}
		}
		var sent sync.WaitGroup
		for i := range rooms {
			sent.Go(func() { publish(i) })
		}
		sent.Wait()
	}
	for _, c := range []struct {
		role, path string
		code       int
	}{
		{"operator", "", http.StatusOK},
		{"operator", "/shop", http.StatusForbidden},
		{"admin", "/shop", http.StatusOK},
		{"operator", "/shop/deliveries", http.StatusOK},
		{"admin", "/other", http.StatusNotFound},
	} {
		if code, response := second.doRequest(t, "olga", c.role, "GET /v1/webhooks"+c.path, ""); code != c.code {
			t.Errorf("GET /v1/webhooks%s as %s: %d %v", c.path, c.role, code, response)
		}
	}
	for i, seq := range last {
		await.True(t, "the newest message arrives", func() bool { return b.newest(fmt.Sprint("bench-", i)) == seq })
	}
	if code, response := second.doRequest(t, "ada", "admin", "DELETE /v1/webhooks/shop", ""); code != http.StatusOK {
		t.Errorf("remove: %d %v", code, response)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for room, seqs := range b.seqs {
		for i := 1; i < len(seqs); i++ {
			if seqs[i] != seqs[i-1]+1 {
				t.Errorf("%s: message %d came after message %d", room, seqs[i], seqs[i-1])
			}
		}
	}
	if len(b.wrong) > 0 {
		t.Errorf("%d of %d requests were wrong: %s", len(b.wrong), b.requests, b.wrong[0])
	}
}
