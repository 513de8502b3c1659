package adminapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A channel is a room of a streaming site, with a viewer in the region ap.
type channel struct {
	*office
	ann      *client.Client
	operator []string     // flags of barrage room
	edge     string       // URL of a server API
	backEnd  string       // its token
	events   await.Buffer // the bodies that a webhook has received
}

const channelPath = "/v1/rooms/live:1"

func TestConsoleOperations(t *testing.T) {
	need.Tier(t, need.Slow)
	dir := t.TempDir()
	greeting, _ := startDev(t, dir)
	address, err := os.ReadFile(filepath.Join(dir, "eu", "address"))
	if err != nil {
		t.Fatal(err)
	}
	c := &channel{
		office: startOffice(t, dir, "eu"), operator: []string{"--server", strings.TrimSpace(string(address)), "--tls", certificate(t, dir, pki.Operator)},
		edge: regexp.MustCompile(`(http://[\d.:]+)/v1/rooms`).FindStringSubmatch(greeting)[1], backEnd: regexp.MustCompile(`TOKEN=(\S+)`).FindStringSubmatch(greeting)[1],
	}
	_, c.schema = c.doRequest(t, "", "", "GET /v1/openapi.json", "")
	c.until(t, "GET /v1/edges", "", http.StatusOK, "edge-eu", "edge-us", "edge-ap")
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(&c.events, r.Body) }))
	defer receiver.Close()
	c.until(t, "PUT /v1/webhooks/site", fmt.Sprintf(`{"url":%q,"events":["message.*","room.*"]}`, receiver.URL), http.StatusOK, "message.denied")
	await.True(t, "the room's shard has the webhook", func() bool {
		c.until(t, "PATCH "+channelPath+"/settings", fmt.Sprintf(`{"words":["w%d"]}`, time.Now().UnixNano()), http.StatusOK)
		return strings.Contains(c.events.String(), "room.configured")
	})
	c.ann = c.dial(t, "?region=ap")
	defer c.ann.Close()
	if _, err := c.ann.Join(t.Context(), "live:1", client.JoinOptions{}, client.Events{}); err != nil {
		t.Fatal(err)
	}
	_ = t.Run("settings", c.settings) && t.Run("review", c.review) && t.Run("export", c.export) && t.Run("activity", c.activity)
}

// command repeats barrage room until it prints these texts, and returns its output.
func (c *channel) command(t *testing.T, line string, texts ...string) string {
	t.Helper()
	var out strings.Builder
	await.Success(t, line, func() error {
		out.Reset()
		if err := room.Command().Run(t.Context(), append(strings.Fields(line), c.operator...), &out, &out); err != nil {
			out.WriteString(err.Error())
		}
		return contains(out.String(), texts...)
	})
	return out.String()
}

func contains(text string, parts ...string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("%q is not in %s", part, text)
		}
	}
	return nil
}

func (c *channel) publish(t *testing.T, text string) uint64 {
	t.Helper()
	ack, err := c.ann.Publish(t.Context(), "live:1", client.Message{Text: text})
	if err != nil {
		t.Fatal(err)
	}
	return ack.Seq
}

func (c *channel) settings(t *testing.T) {
	c.publish(t, "=1+1 你好")
	await.Success(t, "a moderator whose id is not ASCII", func() error {
		_, response := c.doRequest(t, "美玲@example.com", "moderator", "PATCH "+channelPath+"/settings", `{"pinned":1,"words":null,"spam":[{"rule":"links","action":"hold"}]}`)
		return contains(fmt.Sprint(response), "text:=1+1 你好", "words:[]")
	})
	c.until(t, "GET /v1/audit?room=live:1&action=configure&actor=美玲@example.com", "", http.StatusOK, "summary:美玲@example.com changed the settings of live:1 (pinned message 1")
	c.until(t, "PATCH "+channelPath+"/settings", `{"raid":true,"if_version":0}`, http.StatusConflict, "settings_conflict")
	c.until(t, "PATCH "+channelPath+"/settings", `{"spam":[{"rule":"links","alow":["a.b"]}]}`, http.StatusBadRequest, "alow")
	c.command(t, "settings live:1 --pin 0 --data \x1b[2J", `\x1b[2J`, "{rule: 'links', action: 'hold'}")
	c.command(t, "settings live:1 --writers tags", "needs at least one tag")
	if out := c.command(t, "settings live:1 -o json", `"data"`); strings.Contains(out, "pinned") {
		t.Errorf("the pin is left: %s", out)
	}
}

func (c *channel) review(t *testing.T) {
	for _, text := range []string{"see https://good.example/", "buy\nat https://bad.example/"} {
		_, err := c.ann.Publish(t.Context(), "live:1", client.Message{Text: text})
		if contains(fmt.Sprint(err), protocol.Held.Name()) != nil {
			t.Fatalf("%q: %v", text, err)
		}
	}
	c.command(t, "review live:1", "held by links", `buy\nat`)
	var items []struct{ ID uint64 }
	if out := c.command(t, "review live:1 -o json"); json.Unmarshal([]byte(out), &items) != nil || len(items) != 2 {
		t.Fatal(out)
	}
	decision := func(action string, i int) string { return fmt.Sprintf(`{"action":%q,"item":%d}`, action, items[i].ID) }
	c.until(t, "GET "+channelPath+"/review?limit=1", "", http.StatusOK, "waiting:2", "good.example", "cursor:")
	c.until(t, "POST "+channelPath+"/moderation", decision("approve", 0), http.StatusOK, "seq:2", "decided_by:ada")
	c.until(t, "POST "+channelPath+"/moderation", decision("deny", 0), http.StatusConflict, "code:decided", "state:approved")
	c.command(t, fmt.Sprint("deny live:1 --reason ads ", items[1].ID), "was denied by office")
	c.command(t, fmt.Sprint("approve live:1 ", items[1].ID), "office has already denied")
	c.command(t, "review live:1 --decided", "approved by ada", "denied by office")
	if feed := c.command(t, "history mod:live:1 -o json", `"denied"`); strings.Contains(feed, `"ada"`) || strings.Contains(feed, "office") {
		t.Errorf("the moderation feed names staff: %s", feed)
	}
	c.until(t, "GET /v1/audit?user=ann&action=deny", "", http.StatusOK, fmt.Sprintf("summary:office denied item %d of ann in live:1: ads", items[1].ID))
	await.Success(t, "the webhook", func() error {
		return contains(c.events.String(), `"type":"message.approved"`, `"type":"message.denied"`, `"source":"held"`, fmt.Sprintf(`"item":%d,"rule":"links","match":"`, items[1].ID))
	})
}

// download returns the status and the body of a response.
func download(t *testing.T, method, url, token, body string) string {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(response.StatusCode, " ", string(text))
}

func (c *channel) export(t *testing.T) {
	batch := `{"messages":[`
	for i := range 40 { // more than one page
		batch += fmt.Sprintf(`{"room":"live:1","key":"k%d","as":"bob","text":%q},`, i, strings.Repeat("x", 4000))
	}
	batch += `{"room":"live:1","key":"e","as":"eve","text":"secret of eve"}]}`
	await.Success(t, "a back end publishes", func() error {
		return contains(download(t, http.MethodPost, c.edge+"/v1/messages", c.backEnd, batch), `"seq":43`)
	})
	c.command(t, fmt.Sprint("retract live:1 --reason secret ", c.publish(t, "secret of ann")), "was retracted")
	c.command(t, "purge live:1 eve", "was retracted")
	c.publish(t, "the end")
	want := c.command(t, "export live:1 --from 1h --format csv", `"'=1+1 你好"`, "good.example", `"the end"`)
	if strings.Contains(want, "secret") || strings.Contains(want, "bad.example") || strings.Count(want, "\r\n") != 44 {
		t.Errorf("the export is %s", strings.ReplaceAll(want, "xxxx", ""))
	}
	for api, token := range map[string]string{c.url: c.token(t, "mia", "moderator"), c.edge: c.backEnd} {
		for path, want := range map[string]string{
			channelPath + "/export?format=csv": "200 " + want, channelPath + "/export": `"text":"the end"`,
			channelPath + "/export?to_ms=5": "400 ", "/v1/rooms/none/export": "404 ",
		} {
			await.Success(t, api+path, func() error { return contains(download(t, http.MethodGet, api+path, token, ""), want) })
		}
	}
	c.until(t, "GET "+channelPath+"/history?from=3&limit=1", "", http.StatusOK, "back_end:true")
	c.until(t, "GET "+channelPath+"/members", "", http.StatusOK)
	c.until(t, "GET /v1/audit?room=live:1", "", http.StatusOK,
		"mia exported live:1", "office exported live:1", "ada read the messages of live:1", "ada listed the members of live:1", "office read the review queue of live:1")
	if out := c.command(t, "audit --actor mia --action export", "live:1"); strings.Count(out, "export") != 1 {
		t.Errorf("want one record for all pages, and none for an unknown room:\n%s", out)
	}
}

func (c *channel) activity(t *testing.T) {
	ap := func() (figures map[string]any, all string) {
		code, response := c.doRequest(t, "vic", "viewer", "GET /v1/activity", "")
		if code != http.StatusOK {
			t.Fatal(code, response)
		}
		time.Sleep(20 * time.Millisecond) // within the rate limit of the API
		return response["regions"].([]any)[0].(map[string]any), fmt.Sprint(response)
	}
	await.Success(t, "the figures of ap", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, _ = c.ann.Publish(ctx, "live:1", client.Message{Text: "hello"}) // some may be refused
		figures, all := ap()
		if figures["clients"] != 1.0 || figures["published_per_s"] == 0.0 || figures["delivered_per_s"] == 0.0 || figures["latency_p99_ms"] == nil {
			return fmt.Errorf("they are %v", figures)
		}
		return contains(all, "name:edge-ap", "members:1", "room:live:1")
	})
	c.until(t, "POST /v1/drill", `{"part":"region","name":"ap","for_ms":120000}`, http.StatusOK)
	await.Success(t, "ap is down", func() error {
		figures, _ := ap()
		return contains(fmt.Sprint(figures), "health:down", "clients:<nil>", "edges:0", "core-ap cannot be reached")
	})
}
