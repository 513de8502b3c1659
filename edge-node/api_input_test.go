package edgenode

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/token"
)

func TestAPIRefusesBadInput(t *testing.T) {
	skipIfShort(t, "sends megabytes")
	b, sign := startAPI(t, startCore(t))
	foreign, _ := signer(t)
	all := token.Grant{Pattern: "*", Role: protocol.RoleModerator, Verbs: append(token.ServerVerbs(), token.DeleteRoom)}
	b.token = sign("shop", time.Hour, all)
	wrongTypes := map[string]struct{ query, body, says string }{
		"post /v1/rooms/{room}/messages":         {"", `{"text":5}`, "body: text must be a string"},
		"post /v1/messages":                      {"", `{"messages":[{"text":5}]}`, "body: messages[0].text must be a string"},
		"get /v1/rooms/{room}/messages":          {"?reverse=maybe", "", "true or false"},
		"get /v1/rooms/{room}/members":           {"?limit=many", "", "whole number"},
		"get /v1/rooms/{room}/settings":          {"", `[]`, "must be an object"},
		"patch /v1/rooms/{room}/settings":        {"", `{"spam":[{"limit":"3"}]}`, "spam[0].limit must be a whole number"},
		"get /v1/rooms/{room}/review":            {"?limit=many", "", "whole number"},
		"get /v1/rooms/{room}/sanctions":         {"?cursor=%ff", "", "cursor is not UTF-8"},
		"get /v1/rooms/{room}/export":            {"?from_ms=noon", "", "whole number"},
		"get /v1/rooms":                          {"?name=%ff", "", "name is not UTF-8"},
		"post /v1/rooms/query":                   {"", `{"names":"lobby"}`, "names must be a list"},
		"post /v1/rooms/{room}/moderation":       {"", `{"action":"retract","seq":"1"}`, "seq must be a whole number"},
		"delete /v1/rooms/{room}":                {"?reason=%ff", "", "reason is not UTF-8"},
		"delete /v1/rooms/{room}/members/{user}": {"?reason=%ff", "", "reason is not UTF-8"},
		"post /v1/users/{user}/disconnect":       {"", `{"revoke":"yes"}`, "revoke must be true or false"},
		"post /v1/users/{user}/ban":              {"", `{"duration_ms":"long"}`, "duration_ms must be a whole number"},
		"delete /v1/users/{user}/ban":            {"?rooms=%ff", "", "rooms is not UTF-8"},
		"post /v1/users/{user}/erase":            {"", `{"rooms":["a"]}`, "rooms must be a string"},

		"post /v1/rooms/{room}/comments":           {"", `{"comments":[{"at_ms":"1"}]}`, "comments[0].at_ms must be a whole number"},
		"post /v1/rooms/{room}/comments/from-live": {"", `{"source":"a","zero_ms":"noon"}`, "zero_ms must be a whole number"},
	}
	bodies := map[string]string{"/v1/messages": `{"messages":[]}`, "/v1/rooms/query": `{"names":["lobby"]}`, "/v1/rooms/{room}/moderation": `{"action":"slow"}`}
	bodies["/v1/rooms/{room}/comments"], bodies["/v1/rooms/{room}/comments/from-live"] = `{"comments":[]}`, `{"source":"a","zero_ms":1790000000000}`
	for pattern, operations := range b.call(http.MethodGet, "/v1/openapi.json", "").body["paths"].(map[string]any) {
		for method := range operations.(map[string]any) {
			t.Run(method+" "+pattern, func(t *testing.T) {
				wrong, known := wrongTypes[method+" "+pattern]
				if !known {
					t.Fatal("add this operation to wrongTypes")
				}
				call := func(token, path, body string) apiResult {
					return (&backend{t, b.edge, token}).call(strings.ToUpper(method), strings.NewReplacer("{room}", "lobby", "{user}", "bob").Replace(path), body)
				}
				good := bodies[pattern]
				if method == "patch" {
					good = `{"raid":true}`
				}
				call(b.token, pattern+wrong.query, wrong.body).want(t, 400, "bad_argument", wrong.says)
				call(b.token, pattern, `{"colour":1}`).want(t, 400, "bad_argument", `unknown field "colour"`)
				call(b.token, pattern+"?colour=1", good).want(t, 400, "bad_argument", `unknown parameter "colour"`)
				call(b.token, pattern, "text=hi").want(t, 400, "bad_argument", "not JSON")
				call(b.token, pattern, `{"text":"hi"`).want(t, 400, "bad_argument", "not JSON")
				call(b.token, pattern, "{\"text\":\"caf\xe9\"}").want(t, 400, "bad_argument", "not UTF-8")
				call(b.token, pattern, strings.Repeat(" ", 2<<20)).want(t, 413, "too_large", "1048576 bytes")
				call(sign("shop", -time.Minute, all), pattern, good).want(t, 401, "token_invalid", "expired")
				call(foreign("shop", time.Hour, all), pattern, good).want(t, 401, "token_invalid", "signature")
				if path := strings.Replace(pattern, "{room}", "cafe%CC%81", 1); path != pattern {
					call(b.token, path, good).want(t, 400, "bad_room", "send caf\u00e9")
				}
				if path := strings.Replace(pattern, "{user}", "%ff", 1); path != pattern {
					call(b.token, path, good).want(t, 400, "bad_argument", "user is not UTF-8")
				}
			})
		}
	}
	b.post("/v1/users/bob/disconnect", `{"revoke":true,"before_ms":1790000000}`).want(t, 400, "bad_argument", "not seconds")
	b.post("/v1/users/bob/erase", `{"rooms":""}`).want(t, 400, "bad_argument", "rooms is empty")
}

// Python's urllib and PHP send the whole request before they read the response.
func TestRefusalArrivesAfterLargeBody(t *testing.T) {
	skipIfShort(t, "sends megabytes")
	b, sign := startAPI(t, startCore(t))
	const lobby, size = "/v1/rooms/lobby/messages", 7 << 20 // more than the buffers of the sockets can take
	for _, c := range []struct {
		name, path, token, header string
		sent, status              int
	}{
		{"a wrong token", lobby, "wrong", "", size, 401},
		{"a missing verb", "/v1/rooms/lobby/moderation", sign("ann", time.Hour), "", size, 403},
		{"a wrong path", "/v1/room", b.token, "", size, 404},
		{"too large", lobby, b.token, "", size, 413},
		{"a caller that asks first need not send", lobby, "wrong", "Expect: 100-continue\r\n", 0, 401},
	} {
		t.Run(c.name, func(t *testing.T) {
			conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", b.edge.listeners.api.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if err := conn.SetDeadline(time.Now().Add(waitTimeout)); err != nil {
				t.Fatal(err)
			}
			const request = "POST %s HTTP/1.1\r\nHost: edge\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n%s\r\n%s"
			if _, err := fmt.Fprintf(conn, request, c.path, c.token, size, c.header, strings.Repeat(" ", c.sent)); err != nil {
				t.Fatal(err)
			}
			res, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			if res.StatusCode != c.status {
				t.Errorf("%s, want %d", res.Status, c.status)
			}
		})
	}
}

func TestRefusalsOfCoreHaveTheirStatus(t *testing.T) {
	core := startCore(t)
	b, _ := startAPI(t, core)
	for code, status := range map[protocol.Code]int{
		protocol.Malformed: 400, protocol.Muted: 403, protocol.Banned: 403, protocol.KeyConflict: 409, protocol.RateLimited: 429, protocol.SlowMode: 429,
		protocol.KeysFull: 429, protocol.Overloaded: 429, protocol.Unavailable: 503, protocol.Draining: 503, protocol.DiskFull: 503, protocol.Timeout: 504,
	} {
		core.Refuse(func(*rpc.Publish) protocol.Code { return code })
		a := b.post("/v1/rooms/"+code.Name()+"/messages", `{"text":"hi"}`)
		a.want(t, status, code.Name(), "")
		if (status == 429 || status == 503) && a.retry == "" {
			t.Errorf("%s has no Retry-After", code.Name())
		}
	}
	core.Append("lobby", texts(5)...)
	core.Trim("lobby", 3)
	b.call(http.MethodGet, "/v1/rooms/lobby/messages?from=1", "").want(t, 410, "trimmed", "")
	b.call(http.MethodGet, "/v1/rooms/lobby/messages?from=9", "").want(t, 404, "future", "")
	b.call(http.MethodGet, "/v1/rooms/lobby/messages?epoch=zzz", "").want(t, 409, "epoch_changed", "")
}

func TestTextStaysTextInHistoryAndEvents(t *testing.T) {
	b, sign := startAPI(t, startCore(t))
	const lobby, text = "/v1/rooms/lobby/messages", "</script>\"}\n\nevent: retract\nid: x.9\ndata: {}\n\n%s"
	b.post(lobby, fmt.Sprintf(`{"text":%q,"as":"eve"}`, text))
	message := func(i int) map[string]any {
		return b.call(http.MethodGet, lobby, "").body["messages"].([]any)[i].(map[string]any)
	}
	if m := message(0); m["text"] != text {
		t.Errorf("history has %v", m)
	}
	next := events(t, b.edge, "/v1/rooms/lobby/events?token="+sign("wall", time.Hour, token.Grant{Pattern: "*", Role: protocol.RoleMember})).next
	var got struct{ Text string }
	received := wanted(t, next, "", `"seq":1`)
	if err := json.Unmarshal([]byte(received.data), &got); err != nil {
		t.Fatalf("got %q, want JSON: %v", received.data, err)
	}
	if got.Text != text {
		t.Errorf("Text: got %v, want %v", got.Text, text)
	}
	if !strings.HasSuffix(received.id, ".1") {
		t.Errorf("received.id: got %q, want the suffix %q", received.id, ".1")
	}

	b.post("/v1/rooms/lobby/moderation", `{"action":"purge","user":"eve"}`)
	if m := message(1); m["purge"] != "eve" {
		t.Errorf("history does not say whose messages are gone: %v", m)
	}
}

func TestHistoryDetectsCoreIgnoringTime(t *testing.T) {
	core := startCore(t)
	core.IgnoreQueries()
	b, _ := startAPI(t, core)
	b.post("/v1/rooms/lobby/messages", `{"text":"hi"}`)
	if a := b.call(http.MethodGet, "/v1/rooms/lobby/messages?time_ms=5", ""); a.body["name"] != "unsupported" {
		t.Errorf("got %v", a.body)
	}
}

func TestBatchAcceptsLongestKey(t *testing.T) {
	b, _ := startAPI(t, startCore(t))
	for _, duplicate := range []any{nil, true} {
		a := b.call(http.MethodPost, "/v1/messages", `{"messages":[{"room":"a","text":"1"},{"room":"a","text":"2"}]}`, "Idempotency-Key", strings.Repeat("f", protocol.MaxKey))
		for i, r := range a.body["results"].([]any) {
			result := r.(map[string]any)
			if result["seq"] != float64(i+1) {
				t.Errorf("message %d: result.seq: got %v, want %v", i, result["seq"], float64(i+1))
			}
			if result["duplicate"] != duplicate {
				t.Errorf("message %d: result.duplicate: got %v, want %v", i, result["duplicate"], duplicate)
			}
			if result["key"] == nil {
				t.Errorf("message %d: result.key: got nil, want it set", i)
			}
		}
	}
}

func TestPortsDescribeTheirPurpose(t *testing.T) {
	b, _ := startAPI(t, startCore(t))
	clients := "http" + strings.TrimSuffix(strings.TrimPrefix(b.edge.Endpoints()[0], "ws"), "/v1/ws")
	ready := "http://" + b.edge.listeners.api.Addr().String() + "/readyz"
	request := func(method, url, body string) string {
		r, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return response.Status + " " + string(text)
	}
	for method, body := range map[string]string{http.MethodPost: `{"text":"hi"}`, http.MethodGet: ""} {
		if got := request(method, clients+"/v1/rooms/lobby/messages", body); !strings.Contains(got, "listen.api") {
			t.Errorf("%s to the clients' port: %s", method, got)
		}
	}
	await.True(t, "the API to be ready", func() bool { return request(http.MethodGet, ready, "") == "200 OK ok\n" })
	for _, url := range []string{clients + "/", clients + "/readyz", strings.TrimSuffix(ready, "readyz")} {
		await.True(t, url+" to pass a health check", func() bool { return request(http.MethodGet, url, "") == "200 OK ok\n" })
	}
	if got := request(http.MethodGet, clients+"/typo", ""); !strings.HasPrefix(got, "404") {
		t.Errorf("an unknown path: %s", got)
	}
	b.edge.Drain(t.Context())
	if b.edge.health().Readable() == nil {
		t.Error("a drained edge passes the health check")
	}
	if got := request(http.MethodGet, ready, ""); strings.HasPrefix(got, "200") {
		t.Errorf("after a drain: %s", got)
	}
}
