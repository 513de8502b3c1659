package edgenode

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/token"
)

// A backend is an application's server, with a token.
type backend struct {
	t     testing.TB
	edge  *Edge
	token string
}

// An apiResult has the status, the header Retry-After and the body.
type apiResult struct {
	status int
	retry  string
	body   map[string]any
}

func (b *backend) call(method, path, body string, header ...string) apiResult {
	b.t.Helper()
	r, err := http.NewRequestWithContext(b.t.Context(), method, "http://"+b.edge.listeners.api.Addr().String()+path, strings.NewReader(body))
	if err != nil {
		b.t.Fatal(err)
	}
	if b.token != "" {
		r.Header.Set("Authorization", "Bearer "+b.token)
	}
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	a := apiResult{status: res.StatusCode, retry: res.Header.Get("Retry-After")}
	if err := json.Unmarshal(text, &a.body); err != nil {
		b.t.Fatalf("%s %s: %v in %q", method, path, err, text)
	}
	if name, refused := a.body["name"].(string); refused {
		b.checkDescribed(r, a.status, name)
	}
	return a
}

// checkDescribed fails unless the OpenAPI document lists a refusal for the request's operation.
func (b *backend) checkDescribed(r *http.Request, status int, name string) {
	b.t.Helper()
	operations := http.NewServeMux()
	document := b.call(http.MethodGet, "/v1/openapi.json", "").body["paths"].(map[string]any)
	for path, methods := range document {
		for method := range methods.(map[string]any) {
			operations.Handle(strings.ToUpper(method)+" "+path, http.NotFoundHandler())
		}
	}
	_, pattern := operations.Handler(r)
	method, path, known := strings.Cut(pattern, " ")
	if !known {
		return
	}
	responses := document[path].(map[string]any)[strings.ToLower(method)].(map[string]any)["responses"].(map[string]any)
	if response, _ := responses[fmt.Sprint(status)].(map[string]any); !strings.Contains(fmt.Sprint(response["description"]), name) {
		b.t.Errorf("the document of %s does not list %d %s", pattern, status, name)
	}
}

func (b *backend) post(path, body string) apiResult {
	b.t.Helper()
	return b.call(http.MethodPost, path, body)
}

// want fails unless the request was refused with a code, a message and a hint.
func (a apiResult) want(t *testing.T, status int, name, message string) {
	t.Helper()
	text, _ := a.body["message"].(string)
	hint, _ := a.body["hint"].(string)
	if a.status != status {
		t.Errorf("status: got %v, want %v", a.status, status)
	}
	if a.body["name"] != name {
		t.Errorf("body.name: got %v, want %v", a.body["name"], name)
	}
	if hint == "" {
		t.Error("hint: got an empty string, want it set")
	}
	if !strings.Contains(text, message) {
		t.Errorf("text: got %q, want it to contain %q", text, message)
	}
}

// startAPI starts an edge with the API, and returns a back end that may do everything.
func startAPI(t testing.TB, core *coretest.Core, change ...func(*Config)) (*backend, func(user string, lifetime time.Duration, grants ...token.Grant) string) {
	t.Helper()
	sign, trust := signer(t)
	e := startEdge(t, core, append([]func(*Config){trust, func(c *Config) { c.Listen.API = "127.0.0.1:0" }}, change...)...)
	all := token.Grant{Pattern: "*", Role: protocol.RoleModerator, Verbs: token.ServerVerbs()}
	return &backend{t, e, sign("shop", time.Hour, all)}, sign
}

func TestBackEndPublishes(t *testing.T) {
	core := startCore(t)
	b, sign := startAPI(t, core)
	reader := dial(t, b.edge, "ws-json")
	reader.call(connect(sign("ann", time.Hour, token.Grant{Pattern: "*", Role: protocol.RoleMember})))
	reader.join("lobby")

	const text = `5 < 6 & "<b>" 😀`
	body, _ := json.Marshal(map[string]any{"text": text, "kind": "gift", "data": []byte{0, 255}, "key": "k1"})
	first := b.post("/v1/rooms/lobby/messages", string(body))
	if got := first.status; got != 200 {
		t.Fatalf("status: got %v, want 200", got)
	}
	if got := first.body["seq"]; got != 1.0 {
		t.Fatalf("seq: got %v, want 1.0", got)
	}
	if epoch, _ := first.body["epoch"].(string); epoch == "" {
		t.Fatalf("got %v, want an epoch", first.body)
	}
	if got := first.body["key"]; got != nil {
		t.Fatalf("key: got %v, want nil", got)
	}
	if again := b.post("/v1/rooms/lobby/messages", string(body)); again.body["duplicate"] != true || again.body["seq"] != 1.0 {
		t.Errorf("repeated: %v", again)
	}
	b.post("/v1/rooms/lobby/messages", `{"text":"other","key":"k1"}`).want(t, 409, "key_conflict", "this key")
	if spoken := b.post("/v1/rooms/lobby/messages", `{"text":"hi","as":"bob","name":"Bob"}`); spoken.status != 200 || spoken.body["key"] == nil {
		t.Errorf("as bob: %v", spoken)
	}
	reader.expect("lobby", 1, 2)

	page := b.call(http.MethodGet, "/v1/rooms/lobby/messages", "")
	list, _ := page.body["messages"].([]any)
	if len(list) != 2 {
		t.Fatalf("history: %v", page)
	}
	one, two := list[0].(map[string]any), list[1].(map[string]any)
	if got, want := one["text"], text; got != want {
		t.Errorf("text: got %v, want %v", got, want)
	}
	if got, want := one["kind"], "gift"; got != want {
		t.Errorf("kind: got %q, want %q", got, want)
	}
	if got, want := one["data"], "AP8="; got != want {
		t.Errorf("data: got %q, want %q", got, want)
	}
	if got, want := one["sender"], "shop"; got != want {
		t.Errorf("first sender: got %q, want %q", got, want)
	}
	if got, want := two["sender"], "bob"; got != want {
		t.Errorf("second sender: got %q, want %q", got, want)
	}
	if got, want := two["name"], "Bob"; got != want {
		t.Errorf("name: got %q, want %q", got, want)
	}
	await.True(t, "core has the member", func() bool { n, _ := core.Members("lobby"); return n == 1 })
	if members := b.call(http.MethodGet, "/v1/rooms/lobby/members", ""); members.body["total"] != 1.0 || members.body["members"].([]any)[0].(map[string]any)["user"] != "ann" {
		t.Errorf("members: %v", members)
	}
	rooms := b.call(http.MethodGet, "/v1/rooms?name=nowhere&name=lobby", "").body["rooms"].([]any)
	if got := rooms[0].(map[string]any)["error"]; got != "not_found" {
		t.Errorf("rooms[0].error: got %q, want %q", got, "not_found")
	}
	if got := rooms[1].(map[string]any)["head"]; got != 2.0 {
		t.Errorf("rooms[1].head: got %v, want 2.0", got)
	}
	if got := rooms[1].(map[string]any)["members"]; got != 1.0 {
		t.Errorf("rooms[1].members: got %v, want 1.0", got)
	}
}

func TestBatchKeepsOrderAndIsolatesFailures(t *testing.T) {
	core := startCore(t)
	b, _ := startAPI(t, core)
	core.Refuse(func(p *rpc.Publish) protocol.Code {
		if p.GetRoom() == "busy" && strings.HasSuffix(p.GetKey(), "1") {
			return protocol.RateLimited
		}
		return protocol.OK
	})
	a := b.post("/v1/messages", `{"messages":[
		{"room":"busy","text":"a","key":"k0"}, {"room":"busy","text":"b","key":"k1"}, {"room":"busy","text":"c","key":"k2"},
		{"rooms":["one","two"],"text":"to both","key":"k3"},
		{"room":"one","text":""}, {"text":"nowhere"}, {"room":"one","text":"last"}]}`)
	var got []string
	for _, r := range a.body["results"].([]any) {
		r := r.(map[string]any)
		outcome := fmt.Sprint(r["seq"])
		if e, failed := r["error"].(map[string]any); failed {
			outcome = fmt.Sprint(e["name"])
		}
		got = append(got, fmt.Sprint(r["room"], "=", outcome))
	}
	const want = "busy=1 busy=rate_limited busy=out_of_order one=1 two=1 one=bad_argument =bad_argument one=2"
	if strings.Join(got, " ") != want {
		t.Errorf("got  %v\nwant %s", got, want)
	}
	many := strings.Repeat(`{"room":"many","text":"x"},`, 1000)
	if a := b.post("/v1/messages", `{"messages":[`+strings.TrimSuffix(many, ",")+`]}`); len(a.body["results"].([]any)) != 1000 {
		t.Errorf("1000 messages: %v", a)
	} else if r := a.body["results"].([]any)[999].(map[string]any); r["seq"] != 1000.0 {
		t.Errorf("the last of 1000 messages: %v", r)
	}
	b.post("/v1/messages", `{"messages":[`+many+`{"room":"many","text":"x"}]}`).want(t, 413, "too_large", "more than 1000")
}

func TestRequestsOfBackEndsThatAreRefused(t *testing.T) {
	core := startCore(t)
	b, sign := startAPI(t, core)
	foreign, _ := signer(t)
	with := func(token string) *backend { return &backend{t, b.edge, token} }
	in := func(pattern string, verbs ...string) token.Grant { return token.Grant{Pattern: pattern, Verbs: verbs} }
	const lobby, hi = "/v1/rooms/lobby/messages", `{"text":"hi"}`

	b.post(lobby, `{"text":5}`).want(t, 400, "bad_argument", "text must be a string, not a number")
	b.post(lobby, `{"txt":"hi"}`).want(t, 400, "bad_argument", `unknown field "txt"`)
	b.post(lobby, `{"text":"hi","data":"%"}`).want(t, 400, "bad_argument", "base64")
	b.post(lobby, `text=hi`).want(t, 400, "bad_argument", "body")
	b.post(lobby, `{"text":"hi","room":"other"}`).want(t, 400, "bad_argument", "room")
	b.post(lobby, `{}`).want(t, 400, "bad_argument", "text, data or a kind")
	b.post(lobby, `{"text":"hi","key":"`+strings.Repeat("k", 65)+`"}`).want(t, 400, "bad_key", "1 to 64 bytes")
	b.post("/v1/rooms/cafe%CC%81/messages", hi).want(t, 400, "bad_room", "room name")
	b.post(lobby, `{"text":"`+strings.Repeat("x", 2<<20)+`"}`).want(t, 413, "too_large", "1048576 bytes")
	b.post(lobby, `{"text":"`+strings.Repeat("x", 5000)+`"}`).want(t, 413, "too_large", "at most 4096")
	b.post(lobby, `{"text":"hi","sent_ms":5}`).want(t, 400, "bad_argument", "sent_ms needs a key")
	b.post(lobby, `{"text":"hi","key":"k","sent_ms":1700000000}`).want(t, 400, "bad_argument", "not seconds")
	b.post(lobby, fmt.Sprintf(`{"text":"hi","key":"k","sent_ms":%d}`, time.Now().Add(time.Hour).UnixMilli())).want(t, 400, "bad_argument", "clock")
	b.call(http.MethodGet, lobby+"?token="+b.token, "").want(t, 400, "bad_argument", "token")
	b.call(http.MethodPut, lobby, hi).want(t, 405, "unsupported", "GET, POST")
	b.call(http.MethodGet, "/v1/room", "").want(t, 404, "not_found", "nothing at this path")
	b.call(http.MethodGet, "/v1/rooms", "").want(t, 400, "bad_argument", "?name=a")
	b.call(http.MethodGet, "/v1/rooms/nowhere/messages", "").want(t, 404, "not_found", "does not exist")
	b.post("/v1/rooms/lobby/moderation", `{"action":"approve","seq":1}`).want(t, 404, "not_found", "no message is held")

	with("").post(lobby, hi).want(t, 401, "token_invalid", "no token")
	with(sign("shop", -time.Minute, in("*", token.Publish))).post(lobby, hi).want(t, 401, "token_invalid", "expired")
	with(foreign("shop", time.Hour, in("*", token.Publish))).post(lobby, hi).want(t, 401, "token_invalid", "signature")
	with(sign("shop", time.Hour, in("other", token.Publish))).post(lobby, hi).want(t, 403, "forbidden", "publish")
	with(sign("shop", time.Hour, in("*", token.Publish))).post(lobby, `{"text":"hi","as":"bob"}`).want(t, 403, "forbidden", "speak")
	with(sign("shop", time.Hour, in("*", token.Publish))).call(http.MethodGet, lobby, "").want(t, 403, "forbidden", "history")
	with(sign("shop", time.Hour, in("*", token.Speak))).call(http.MethodDelete, "/v1/rooms/lobby/members/bob", "").want(t, 403, "forbidden", "manage")
	mia := with(sign("mia", time.Hour, token.Grant{Pattern: "*", Role: "moderator"}))
	mia.call(http.MethodDelete, "/v1/rooms/mod:lobby/members/bob", "").want(t, 403, "forbidden", "moderate the room instead")
	with(sign("shop", time.Hour, in("live:*", token.Manage))).post("/v1/users/bob/disconnect", "").want(t, 403, "forbidden", "all rooms")

	core.Refuse(func(*rpc.Publish) protocol.Code { return protocol.KeysFull })
	if a := b.post(lobby, hi); a.status != 429 || a.retry != "1" {
		t.Errorf("a temporary refusal: %v", a)
	}
	if page := b.call(http.MethodGet, "/v1/openapi.json", ""); page.body["openapi"] != "3.0.3" {
		t.Errorf("the document: %v", page)
	}
}

// A job that is repeated hours later finds its message in the history.
func TestLateRetryIsDuplicate(t *testing.T) {
	core := startCore(t)
	b, _ := startAPI(t, core)
	job := func(room, key, text string, age time.Duration) apiResult {
		return b.post("/v1/rooms/"+room+"/messages", fmt.Sprintf(`{"text":%q,"key":%q,"sent_ms":%d}`, text, key, time.Now().Add(-age).UnixMilli()))
	}
	if a := job("lobby", "k1", "one", time.Hour); a.status != 200 || a.body["duplicate"] == true {
		t.Fatalf("the first time: %v", a)
	}
	if a := job("lobby", "k1", "one", 3*time.Hour); a.body["duplicate"] != true || a.body["seq"] != 1.0 {
		t.Errorf("again: %v", a)
	}
	job("lobby", "k1", "two", time.Hour).want(t, 409, "key_conflict", "this key")
	job("nowhere", "k1", "one", 48*time.Hour).want(t, 410, "expired", "history")
	core.Append("lobby", texts(3)...)
	core.Trim("lobby", 3)
	job("lobby", "k2", "one", time.Hour).want(t, 410, "expired", "history")
	if a := job("lobby", "k2", "one", time.Second); a.status != 200 {
		t.Errorf("a fresh job: %v", a)
	}
}

func TestBackEndModerates(t *testing.T) {
	core := startCore(t)
	b, sign := startAPI(t, core)
	member := token.Grant{Pattern: "*", Role: protocol.RoleMember}
	bob := dial(t, b.edge, "tcp")
	bob.call(connect(sign("bob", time.Hour, member)))
	bob.join("lobby")
	if a := b.post("/v1/rooms/lobby/moderation", `{"action":"mute","user":"bob","duration_ms":60000,"reason":"spam"}`); a.status != 200 || a.body["until_ms"] == nil {
		t.Fatalf("mute: %v", a)
	}
	b.post("/v1/rooms/lobby/messages", `{"text":"hi","as":"bob"}`).want(t, 403, "muted", "muted")
	if a := b.call(http.MethodDelete, "/v1/rooms/lobby/members/bob?reason=bye", ""); a.status != 200 || a.body["until_ms"] == nil {
		t.Fatalf("take out: %v", a)
	}

	expulsion := expelled(t, bob, "lobby")
	if got := expulsion.GetReason(); got != "bye" {
		t.Errorf("expulsion.Reason: got %q, want %q", got, "bye")
	}
	if expulsion.GetUntilMs() == 0 {
		t.Error("expulsion.UntilMs: got 0, want it set")
	}
	if got := protocol.Code(expulsion.GetCode()); got != protocol.Forbidden {
		t.Errorf("expulsion.Code: got %v, want %v", got, protocol.Forbidden)
	}

	refused(t, bob.call(joining("lobby")), protocol.Banned)
	if a := b.post("/v1/rooms/lobby/moderation", `{"action":"ban","user":"bob"}`); a.status != 200 {
		t.Fatalf("ban: %v", a)
	}
	if a := b.call(http.MethodDelete, "/v1/rooms/lobby/members/bob", ""); a.status != 200 || a.body["until_ms"] != nil {
		t.Errorf("a banned user cannot come back: %v", a)
	}

	disconnected := b.post("/v1/users/bob/disconnect", `{"reason":"signed out"}`)
	if disconnected.status != 200 {
		t.Errorf("disconnected.status: got %v, want 200", disconnected.status)
	}
	if disconnected.body["user"] != "bob" {
		t.Errorf("disconnected.body.user: got %q, want %q", disconnected.body["user"], "bob")
	}
	if disconnected.body["revoked"] != nil {
		t.Errorf("disconnected.body.revoked: got %v, want nil", disconnected.body["revoked"])
	}

	if end := bob.closed(); protocol.Code(end.GetCode()) != protocol.CloseTokenExpired || end.GetMessage() != "signed out" {
		t.Errorf("bob's connection ended with %v", end)
	}
}

// The checks of moderators' commands are the same for a back end as for a client.
func TestCommandsOfBackEndsAreCheckedLikeThoseOfClients(t *testing.T) {
	core := startCore(t)
	b, _ := startAPI(t, core)
	const path = "/v1/rooms/lobby/moderation"
	if a := b.post(path, `{"action":"ban","user":"eve","purge":true}`); a.status != 200 {
		t.Fatalf("ban with purge: %v", a)
	}

	commands := core.Moderated()
	if len(commands) != 2 {
		t.Fatalf("commands: got %d, want 2: %+v", len(commands), commands)
	}
	if !commands[0].GetPurge() {
		t.Error("commands[0].Purge: got false, want true")
	}
	if got := commands[1].GetRoom(); got != "mod:lobby" {
		t.Errorf("commands[1].Room: got %q, want %q", got, "mod:lobby")
	}

	b.post(path, `{"action":"unmute","user":"eve","purge":true}`).want(t, 400, "bad_argument", "purge")
	core.Sanction(&rpc.Sanction{Rooms: "lob*", User: "eve", Action: protocol.Ban, Rank: uint32(rpc.Rank_OPERATOR)})
	await.True(t, "the edge knows the operator's ban", func() bool { return b.post(path, `{"action":"unban","user":"eve"}`).status == 403 })
	core.Level(1)
	await.True(t, "the edge knows the level", func() bool { return b.post(path, `{"action":"purge","user":"eve"}`).status == 405 })
}

// Tokens for servers do not open client connections, so that one that leaks into a page does
// less harm.
func TestTokensOfBackEndsOpenNoConnections(t *testing.T) {
	b, sign := startAPI(t, startCore(t))
	for _, verb := range append(token.ServerVerbs(), token.DeleteRoom) {
		raw := sign("shop", time.Hour, token.Grant{Pattern: "*", Role: protocol.RoleMember, Verbs: []string{verb}})
		c := dial(t, b.edge, "ws-json")
		c.send(connect(raw))
		if end := c.closed(); protocol.Code(end.GetCode()) != protocol.CloseUnauthenticated || !strings.Contains(end.GetMessage(), "server API") {
			t.Errorf("%s: the connection ended with %v", verb, end)
		}
		if r := events(t, b.edge, "/v1/rooms/lobby/events?token="+raw); r.status != http.StatusUnauthorized {
			t.Errorf("%s: in a URL: status %d", verb, r.status)
		}
	}
	c := dial(t, b.edge, "tcp")
	c.call(connect(sign("ann", time.Hour, token.Grant{Pattern: "*", Role: protocol.RoleMember})))
	refused(t, c.call(refresh(b.token)), protocol.TokenInvalid)
}

// Messages of a back end wait for the moderation hook like others, in their order.
func TestManyBackEndsAtOnce(t *testing.T) {
	core := startCore(t)
	b, _ := startAPI(t, core)
	var callers sync.WaitGroup
	for i := range 20 {
		callers.Go(func() {
			var body bytes.Buffer
			for j := range 20 {
				fmt.Fprintf(&body, `,{"room":"lobby","text":"%d %d"}`, i, j)
			}
			a := b.post("/v1/messages", `{"messages":[`+body.String()[1:]+`]}`)
			before := 0.0
			for _, r := range a.body["results"].([]any) {
				seq, _ := r.(map[string]any)["seq"].(float64)
				if seq <= before {
					t.Errorf("caller %d: seq %v after %v", i, seq, before)
				}
				before = seq
			}
		})
	}
	callers.Wait()
}

// Messages of a back end go through the moderation hook, and waiting ones keep their order.
func TestMessagesOfBackEndsAreChecked(t *testing.T) {
	sign, trust := signer(t)
	_, e := checked(t, "closed", func(_ context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		word, _, _ := strings.Cut(req.GetText(), " ")
		return says(word)
	}, trust, func(c *Config) { c.Listen.API = "127.0.0.1:0" })
	b := &backend{t, e, sign("shop", time.Hour, token.Grant{Pattern: "*", Verbs: []string{token.Speak}})}
	a := b.post("/v1/messages", `{"messages":[{"room":"lobby","text":"pass one"},{"room":"lobby","text":"block two"},{"room":"lobby","text":"hold three"},
		{"room":"lobby","text":"pass maskword"}]}`)
	var got []string
	for _, r := range a.body["results"].([]any) {
		r := r.(map[string]any)
		e, _ := r["error"].(map[string]any)
		got = append(got, fmt.Sprintf("%v %v %v", r["seq"], e["name"], r["text"]))
	}
	if want := "[1 <nil> <nil> <nil> blocked <nil> <nil> held <nil> 2 <nil> pass ********]"; fmt.Sprint(got) != want {
		t.Errorf("got  %v\nwant %s", got, want)
	}
	b.post("/v1/rooms/lobby/messages", `{"text":"hold this"}`).want(t, 202, "held", "moderator")
	b.post("/v1/rooms/lobby/messages", `{"text":"block this"}`).want(t, 422, "blocked", "rules")
}

// Every route in the OpenAPI document is served and needs a token.
func TestServerAPIDocument(t *testing.T) {
	b, _ := startAPI(t, startCore(t))
	stranger := &backend{t, b.edge, ""}
	seen := 0
	for path, operations := range b.call(http.MethodGet, "/v1/openapi.json", "").body["paths"].(map[string]any) {
		for method := range operations.(map[string]any) {
			seen++
			path := strings.NewReplacer("{room}", "lobby", "{user}", "bob").Replace(path)
			stranger.call(strings.ToUpper(method), path, "{}").want(t, 401, "token_invalid", "no token")
			if a := b.call(strings.ToUpper(method), path, "{}"); strings.Contains(fmt.Sprint(a.body["message"]), "this path") || a.status == http.StatusUnauthorized {
				t.Errorf("%s %s: %v", method, path, a)
			}
		}
	}
	if seen < 8 {
		t.Errorf("the document has %d operations", seen)
	}
}

func TestAPICanBePlainBesideTLS(t *testing.T) {
	cert, key, _ := certs.WriteSelfSigned(t, t.TempDir())
	b, _ := startAPI(t, startCore(t), func(c *Config) {
		c.Listen.HTTPS, c.Listen.Cert, c.Listen.Key, c.Listen.APIPlain = "127.0.0.1:0", cert, key, true
	})
	if a := b.post("/v1/rooms/lobby/messages", `{"text":"hello"}`); a.status != http.StatusOK {
		t.Errorf("published over HTTP: %v", a)
	}
	for address, valid := range map[string]bool{":8070": true, "": false} {
		if errs := (Listen{HTTP: ":8080", API: address, APIPlain: true}).validate(); (len(errs) == 0) != valid {
			t.Errorf("api_plain with the address %q: %v", address, errs)
		}
	}
}
