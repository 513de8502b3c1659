package edgenode

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	official "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// gated starts an edge that asks a service who may enter. The service gets "connect USER"
// or "join USER ROOM", and returns its response. mode is the admission policy of the rooms.
func gated(t *testing.T, mode string, service func(question string) string, change ...func(*Config)) (*prometheus.Registry, *Edge) {
	t.Helper()
	secret := "whsec_" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("s", 32)))
	webhook, err := official.NewWebhook(secret)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var q struct{ Type, User, Room, Region string }
		if err := json.Unmarshal(body, &q); err != nil {
			t.Errorf("got request %q, want JSON: %v", body, err)
		}
		if err := webhook.Verify(body, r.Header); err != nil {
			t.Errorf("got %v, want a valid signature", err)
		}
		if q.Region != "eu" {
			t.Errorf("Region: got %q, want %q", q.Region, "eu")
		}

		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, service(strings.TrimSpace(fmt.Sprint(q.Type, " ", q.User, " ", q.Room))))
	}))
	t.Cleanup(server.Close)
	path := tempfile.Write(t, "file", []byte(secret))
	core, reg := startCore(t), prometheus.NewRegistry()
	e := startEdgeWith(t, core, reg, append([]func(*Config){func(c *Config) {
		c.Admission.Address, c.Admission.Secret, c.Admission.Deadline = server.URL, path, 5*time.Second
	}}, change...)...)
	setPolicy(t, core, e, func(p *rpc.Policy) { p.Admission = mode })
	return reg, e
}

func TestAdmissionByBackEnd(t *testing.T) {
	waits, release := make(chan struct{}), make(chan struct{})
	_, e := gated(t, "closed", func(question string) string {
		switch question {
		case "connect eve", "join ann vip":
			return `{"allow":false,"reason":"buy a ticket first"}`
		case "join ann backstage":
			return `{"allow":false}`
		case "join ann slow":
			close(waits)
			<-release
		}
		return `{"allow":true}`
	})
	eve := dial(t, e, "tcp")
	eve.send(connect("anonymous:eve"))
	closed := eve.closed()
	if got := protocol.Code(closed.GetCode()); got != protocol.CloseUnauthenticated {
		t.Errorf("closed.Code: got %v, want %v", got, protocol.CloseUnauthenticated)
	}
	if got, want := closed.GetMessage(), "buy a ticket first"; got != want {
		t.Errorf("closed.Message: got %q, want %q", got, want)
	}
	if got := closed.GetReconnect(); got != nil {
		t.Errorf("closed.Reconnect: got %v, want nil", got)
	}

	ann := enter(t, e, "tcp", "ann")
	slow := ann.send(joining("slow"))
	<-waits
	ann.join("lobby") // other commands do not wait
	for room, want := range map[string]string{"vip": "buy a ticket first", "backstage": "the application has denied access"} {
		if f := ann.call(joining(room)); code(f) != protocol.Forbidden || f.GetError().GetMessage() != want {
			t.Errorf("%s: %v", room, f)
		}
	}
	for room, want := range map[string]string{"vip": "admission", "backstage": ""} { // only a given reason is meant for users
		if got := ann.call(joining(room)).GetError().GetRule(); got != want {
			t.Errorf("%s: got the rule %q, want %q", room, got, want)
		}
	}
	close(release)
	if f := ann.reply(slow); f.GetJoined() == nil {
		t.Errorf("slow: %v", f)
	}
}

func TestRefusedUserNeitherReadsNorWrites(t *testing.T) {
	var refuses atomic.Bool
	var questions atomic.Int32
	sign, trust := signer(t)
	_, e := gated(t, "closed", func(question string) string {
		questions.Add(1)
		if question == "connect mallory" || question == "join eve lobby" || question == "join ann lobby" && refuses.Load() {
			return `{"allow":false,"reason":"buy a ticket first"}`
		}
		return `{"allow":true}`
	}, trust, func(c *Config) { c.Listen.API = "127.0.0.1:0" })
	member := token.Grant{Pattern: "*", Role: protocol.RoleMember}
	as := func(user string) *peer {
		c := dial(t, e, "tcp")
		c.call(connect(sign(user, time.Hour, member)))
		return c
	}

	ann := as("ann")
	var last uint64
	for n, key := range []string{"first", "second", "third"} {
		last = ann.send(ordered("lobby", key, "hello", uint64(n+1)))
	}
	if got := ann.reply(last).GetPublished().GetSeq(); got != 3 {
		t.Errorf("seq without a join: got %v, want 3", got)
	}
	if got := ann.call(reading("lobby")); got.GetMessages() == nil {
		t.Errorf("got %v, want a page", got)
	}
	if got := questions.Load(); got != 2 {
		t.Errorf("questions: got %v, want 2", got)
	}

	eve := as("eve")
	for _, command := range []*wire.ClientFrame{publish("lobby", "k", "hi"), reading("lobby"), listing("lobby")} {
		if f := eve.call(command); code(f) != protocol.Forbidden || f.GetError().GetMessage() != "buy a ticket first" {
			t.Errorf("%v: %v", command, f)
		}
	}
	for _, user := range []string{"eve", "mallory"} {
		b := &backend{t, e, sign(user, time.Hour, member)}
		b.post("/v1/rooms/lobby/messages", `{"text":"hi"}`).want(t, 403, "forbidden", "ticket")
		b.call(http.MethodGet, "/v1/rooms/lobby/messages", "").want(t, 403, "forbidden", "ticket")
		b.call(http.MethodGet, "/v1/rooms/lobby/members", "").want(t, 403, "forbidden", "ticket")
		if a := b.call(http.MethodGet, "/v1/rooms?name=lobby", ""); !strings.Contains(fmt.Sprint(a.body), "forbidden") {
			t.Errorf("%s looks at the room: %v", user, a)
		}
	}
	service := &backend{t, e, sign("mallory", time.Hour, token.Grant{Pattern: "*", Verbs: []string{token.Speak}})}
	if a := service.post("/v1/rooms/lobby/messages", `{"text":"hi"}`); a.status != 200 {
		t.Errorf("a service is not checked: %v", a)
	}

	// The latest decision also counts for a connection that has joined.
	ann.join("lobby")
	ann.wantReaction("heart", 1, protocol.OK)
	refuses.Store(true)
	refused(t, as("ann").call(joining("lobby")), protocol.Forbidden)
	ann.wantReaction("heart", 1, protocol.Forbidden)
	recognises(t, ann, protocol.Forbidden)
}

func TestAdmissionIsRecheckedAfterRemoval(t *testing.T) {
	var refunded atomic.Bool
	sign, trust := signer(t)
	_, e := gated(t, "closed", func(question string) string {
		return fmt.Sprintf(`{"allow":%t}`, !refunded.Load() || strings.HasPrefix(question, "connect"))
	}, trust, func(c *Config) { c.Listen.API = "127.0.0.1:0" })
	bob := &backend{t, e, sign("bob", time.Hour, token.Grant{Pattern: "*", Role: protocol.RoleMember})}
	if a := bob.post("/v1/rooms/lobby/messages", `{"text":"hi"}`); a.status != 200 {
		t.Fatal(a)
	}
	refunded.Store(true)
	shop := &backend{t, e, sign("shop", time.Hour, token.Grant{Pattern: "*", Verbs: []string{token.Manage}})}
	if a := shop.call(http.MethodDelete, "/v1/rooms/lobby/members/bob", ""); a.status != 200 {
		t.Fatal(a)
	}
	bob.call(http.MethodGet, "/v1/rooms/lobby/messages", "").want(t, 403, "forbidden", "denied access")
}

func TestAdmissionWithUnresponsiveBackEnd(t *testing.T) {
	responses := func(text string) func(string) string { return func(string) string { return text } }
	t.Run("open", func(t *testing.T) {
		_, e := gated(t, "open", responses("{}"), func(c *Config) { c.Admission.Connect = "open" })
		enter(t, e, "tcp", "ann").join("lobby")
	})
	t.Run("closed", func(t *testing.T) {
		_, e := gated(t, "closed", responses(`{"allow":"yes"}`), func(c *Config) { c.Admission.Connect = "off" })
		if f := enter(t, e, "tcp", "ann").call(joining("lobby")); code(f) != protocol.Unavailable || f.GetError().GetRetryAfterMs() == 0 {
			t.Errorf("join: %v", f)
		}
	})
	t.Run("closed to connections", func(t *testing.T) {
		_, e := gated(t, "", responses("no"))
		ann := dial(t, e, "tcp")
		ann.send(connect("anonymous:ann"))
		if c := ann.closed(); protocol.Code(c.GetCode()) != protocol.CloseOverloaded || c.GetReconnect() == nil {
			t.Errorf("connect: %v", c)
		}
	})
	t.Run("none is configured", func(t *testing.T) {
		core := startCore(t)
		e := startEdge(t, core)
		ann := enter(t, e, "tcp", "ann")
		setPolicy(t, core, e, func(p *rpc.Policy) { p.Admission = "closed" })
		if f := ann.call(joining("lobby")); code(f) != protocol.Unavailable {
			t.Errorf("closed: %v", f)
		}
		setPolicy(t, core, e, func(p *rpc.Policy) { p.Admission = "open" })
		ann.join("lobby")
	})
}

// A client that leaves while the back end is deciding is not admitted.
func TestAdmissionEndsWhenClientLeaves(t *testing.T) {
	waits, release := make(chan struct{}), make(chan struct{})
	reg, e := gated(t, "closed", func(question string) string {
		if question == "join ann lobby" {
			close(waits)
			<-release
		}
		return `{"allow":true}`
	})
	ann := enter(t, e, "tcp", "ann")
	ann.send(joining("lobby"))
	<-waits
	_ = ann.conn.Close()
	promptly(t, "ann is gone", func() bool { return e.Sessions() == 0 })
	close(release)
	await.True(t, "the back end has admitted ann", func() bool { return count(t, reg, "barrage_admission_answers_total") == 2 })
	e.Close() // waits until the response has been used
	if e.hub.Room("lobby") != nil {
		t.Error("a client that had disconnected has joined")
	}
}

func TestAdmissionSettingsThatAreRefused(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"admission: secret: set address":  func(c *Config) { c.Admission.Secret = "file" },
		"admission: address is not a URL": func(c *Config) { c.Admission.Address = "localhost:1" },
		"needs a secret":                  func(c *Config) { c.Admission.Address = "https://example.com/enter" },
		"use one of [off open closed]":    func(c *Config) { c.Admission.Address, c.Admission.Connect = "https://example.com/enter", "yes" },
		"deadline 1m0s: use 1ms to 5s":    func(c *Config) { c.Admission.Address, c.Admission.Deadline = "https://example.com/enter", time.Minute },
	} {
		cfg := Default()
		change(&cfg)
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
