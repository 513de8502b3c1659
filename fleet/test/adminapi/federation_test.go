// Package adminapi_test tests the admin API of a federation process against the regions of a dev server.
package adminapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"go.uber.org/goleak"

	"github.com/barrage-im/barrage/federation"
	"github.com/barrage-im/barrage/federation/webhook"
	"github.com/barrage-im/barrage/fleet/dev"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startRegions runs the core nodes and edges of three regions in dir, and returns the
// function that stops them.
func startRegions(t *testing.T, dir string) (stop func()) {
	t.Helper()
	_, stop = startDev(t, dir)
	return stop
}

// startDev is startRegions, and also returns what the dev server has printed.
func startDev(t *testing.T, dir string) (printed string, stop func()) {
	t.Helper()
	cfg := dev.Default()
	cfg.Data, cfg.HTTP, cfg.TCP, cfg.Regions = dir, "127.0.0.1:0", "127.0.0.1:0", []string{"eu", "us", "ap"}
	greeting, stop := await.Start(t, "Ctrl-C", func(ctx context.Context, stdout io.Writer) error { return dev.Run(ctx, cfg, stdout, io.Discard) })
	return greeting.String(), stop
}

// An office is a running federation process, with the key for the tokens that it
// accepts.
type office struct {
	url    string
	stop   func()
	status *ops.Ops
	key    any
	schema map[string]any
}

func startOffice(t *testing.T, dir string, regions ...string) *office {
	t.Helper()
	private, public, err := token.NewKey(token.EdDSA)
	if err != nil {
		t.Fatal(err)
	}
	o := &office{}
	if o.key, _, err = token.ParsePrivate(private); err != nil {
		t.Fatal(err)
	}
	cfg := federation.Default()
	cfg.Core, cfg.Region, cfg.Listen, cfg.TLS = nil, regions[0], "127.0.0.1:0", certificate(t, dir, pki.Federation)
	for _, r := range regions {
		address, err := os.ReadFile(filepath.Join(dir, r, "address"))
		if err != nil {
			t.Fatal(err)
		}
		cfg.Core = append(cfg.Core, strings.TrimSpace(string(address)))
	}
	path := filepath.Join(t.TempDir(), "admin.pub.pem")
	if err := os.WriteFile(path, public, 0o600); err != nil {
		t.Fatal(err)
	}
	cfg.Auth.Keys = []string{"EdDSA:" + path}
	cfg.Webhooks = webhook.Config{Secret: filepath.Join(dir, "federation", "webhooks.secret"), Loopback: true} // that of the regions' own process
	log := slog.New(slog.DiscardHandler)
	if o.status, err = ops.Start(ops.Config{Listen: "127.0.0.1:0"}, log); err != nil {
		t.Fatal(err)
	}
	s, err := federation.Open(t.Context(), cfg, o.status, log)
	if err != nil {
		t.Fatal(err)
	}
	o.url = "http://" + s.Addr().String()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	o.stop = sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-ended, o.status.Close()); err != nil {
			t.Error(err)
		}
		http.DefaultClient.CloseIdleConnections()
	})
	t.Cleanup(o.stop)
	return o
}

// certificate issues a certificate of the CA in dir.
func certificate(t *testing.T, dir string, role pki.Role) string {
	t.Helper()
	ca, err := pki.LoadCA(filepath.Join(dir, "ca"))
	if err != nil {
		t.Fatal(err)
	}
	c, err := ca.Issue(role, "office", nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	to := t.TempDir()
	if err := c.Write(to); err != nil {
		t.Fatal(err)
	}
	return to
}

// doRequest makes a request as a user with a role, and checks the response against the
// OpenAPI document.
func (o *office) doRequest(t *testing.T, user, role, request, body string) (int, map[string]any) {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, o.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if user != "" {
		r.Header.Set("Authorization", "Bearer "+o.token(t, user, role))
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	decoded := map[string]any{}
	if err := json.NewDecoder(response.Body).Decode(&decoded); err != nil {
		t.Fatalf("%s: %v", request, err)
	}
	if o.schema != nil {
		o.conforms(t, request, response.StatusCode, decoded)
	}
	return response.StatusCode, decoded
}

// dial requests endpoints with a query, and connects to them as ann.
func (o *office) dial(t *testing.T, query string) *client.Client {
	t.Helper()
	_, discovery := o.doRequest(t, "", "", "GET /v1/endpoints"+query, "")
	var endpoints []string
	for _, e := range discovery["endpoints"].([]any) {
		endpoints = append(endpoints, e.(string))
	}
	ann, err := client.Dial(t.Context(), client.Config{Endpoints: endpoints, Token: func(context.Context) (string, error) { return "anonymous:ann", nil }})
	if err != nil {
		t.Fatal(err)
	}
	return ann
}

func (o *office) region(t *testing.T, name string) map[string]any {
	t.Helper()
	code, r := o.doRequest(t, "vic", "viewer", "GET /v1/regions/"+name, "")
	if code != http.StatusOK {
		t.Fatalf("region %s: %d %v", name, code, r)
	}
	return r
}

// TestRegionIsDrainedAndReturns uses the API of a real cluster. When an operator
// drains a region, its client moves, and core's audit log names the operator.
func TestRegionIsDrainedAndReturns(t *testing.T) {
	need.Tier(t, need.Slow)
	dir := t.TempDir()
	stop := startRegions(t, dir)
	o := startOffice(t, dir, "us", "ap")
	known := func() int { // endpoints, two of each edge
		_, decoded := o.doRequest(t, "", "", "GET /v1/endpoints?region=eu", "")
		list, _ := decoded["endpoints"].([]any)
		return len(list)
	}
	await.True(t, "all edges are seen", func() bool { return known() == 6 })
	_, o.schema = o.doRequest(t, "", "", "GET /v1/openapi.json", "")

	ann := o.dial(t, "?region=eu")
	defer ann.Close()
	lobby, err := ann.Join(t.Context(), "lobby", client.JoinOptions{}, client.Events{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := lobby.Publish(t.Context(), client.Message{Text: "hello"}); err != nil {
		t.Fatal(err)
	}
	if ann.Session().Region != "eu" {
		t.Fatalf("a client of eu was sent to %s", ann.Session().Region)
	}
	await.True(t, "the session is seen", func() bool { return o.region(t, "eu")["sessions"] == 1.0 })

	// The process reads from the replica in us, which may be behind the acknowledgement.
	await.True(t, "the message and its sender are seen", func() bool {
		_, room := o.doRequest(t, "vic", "viewer", "GET /v1/rooms/lobby", "")
		return room["head"] == 1.0 && room["members"] == 1.0
	})

	t.Run("everything that there is to read", func(t *testing.T) {
		for _, path := range []string{
			"me", "regions", "nodes", "edges?region=eu", "shards", "rooms?pattern=lob*", "rooms/lobby", "rooms/lobby/members", "rooms/lobby/history",
			"rooms/lobby/moderation", "policies", "audit", "audit?room=lobby",
		} {
			if code, decoded := o.doRequest(t, "mia", "moderator", "GET /v1/"+path, ""); code != http.StatusOK {
				t.Errorf("%s: %d %v", path, code, decoded)
			}
		}
		_, history := o.doRequest(t, "mia", "moderator", "GET /v1/rooms/lobby/history", "")
		if m := history["messages"].([]any); len(m) != 1 || m[0].(map[string]any)["text"] != "hello" {
			t.Errorf("history: %v", history)
		}
	})
	t.Run("a moderator moderates under her name", func(t *testing.T) {
		if code, decoded := o.doRequest(t, "mia", "moderator", "POST /v1/rooms/lobby/moderation", `{"action":"mute","user":"bob","duration_ms":60000}`); code != http.StatusOK {
			t.Fatalf("%d %v", code, decoded)
		}
		await.True(t, "the sanction", func() bool {
			_, m := o.doRequest(t, "mia", "moderator", "GET /v1/rooms/lobby/moderation", "")
			list := m["sanctions"].([]any)
			return len(list) == 1 && list[0].(map[string]any)["by"] == "mia"
		})
	})
	t.Run("a user is banned in many rooms, and what it wrote is erased", func(t *testing.T) {
		if code, decoded := o.doRequest(t, "mia", "moderator", "POST /v1/rooms/lob*/moderation", `{"action":"ban","user":"eve"}`); code != http.StatusOK {
			t.Fatalf("%d %v", code, decoded)
		}
		await.True(t, "the ban in the room", func() bool {
			_, m := o.doRequest(t, "mia", "moderator", "GET /v1/rooms/lobby/moderation", "")
			return slices.ContainsFunc(m["sanctions"].([]any), func(s any) bool { return s.(map[string]any)["rooms"] == "lob*" })
		})
		if code, _ := o.doRequest(t, "mia", "moderator", "POST /v1/users/ann/erase", `{}`); code != http.StatusForbidden {
			t.Errorf("a moderator erases a user: %d", code)
		}
		code, decoded := o.doRequest(t, "olga", "operator", "POST /v1/users/ann/erase", `{"reason":"on request"}`)
		if code != http.StatusOK || !slices.Equal(decoded["rooms"].([]any), []any{"lobby"}) {
			t.Fatalf("%d %v", code, decoded)
		}
		await.True(t, "the message is gone", func() bool {
			_, history := o.doRequest(t, "mia", "moderator", "GET /v1/rooms/lobby/history", "")
			return history["messages"].([]any)[0].(map[string]any)["gone"] == "retracted"
		})
	})
	t.Run("an operator deletes a room", func(t *testing.T) {
		o.doRequest(t, "mia", "moderator", "PATCH /v1/rooms/closed/settings", `{"raid":true}`)
		if code, _ := o.doRequest(t, "mia", "moderator", "DELETE /v1/rooms/closed", ""); code != http.StatusForbidden {
			t.Errorf("a moderator deletes a room: %d", code)
		}
		for _, found := range []bool{true, false} {
			if code, decoded := o.doRequest(t, "olga", "operator", "DELETE /v1/rooms/closed", ""); code != http.StatusOK || decoded["found"] != found {
				t.Errorf("%d %v, want found: %t", code, decoded, found)
			}
		}
	})
	t.Run("history is read by time", func(t *testing.T) { historyByTime(t, o, ann) })
	t.Run("sanctions are read in pages", func(t *testing.T) { sanctionsInPages(t, o) })
	t.Run("policies change if nobody else changed them", func(t *testing.T) {
		_, table := o.doRequest(t, "ada", "admin", "GET /v1/policies", "")
		text, err := json.Marshal(table)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []int{http.StatusOK, http.StatusConflict} {
			if code, decoded := o.doRequest(t, "ada", "admin", "PUT /v1/policies", string(text)); code != want {
				t.Errorf("%d %v, want %d", code, decoded, want)
			}
		}
	})
	t.Run("policies have plans and versions", func(t *testing.T) { policyPlans(t, o) })
	t.Run("the leaders follow a new home", func(t *testing.T) {
		for _, c := range []struct {
			role, placement, body string
			status                int
		}{
			{"viewer", "default", `{"home":"us"}`, http.StatusForbidden},
			{"operator", "other", `{"home":"us"}`, http.StatusNotFound},
			{"operator", "default", `{"home":"mars"}`, http.StatusBadRequest},
			{"operator", "default", `{}`, http.StatusBadRequest},
			{"operator", "default", `{"regions":["us"]}`, http.StatusForbidden},
			{"operator", "default", `{"home":"us"}`, http.StatusOK},
		} {
			if code, decoded := o.doRequest(t, "olga", c.role, "PATCH /v1/placements/"+c.placement, c.body); code != c.status {
				t.Errorf("%v: %d %v", c, code, decoded)
			}
		}
		await.True(t, "the room is led in us", func() bool {
			_, decoded := o.doRequest(t, "vic", "viewer", "GET /v1/placements", "")
			p := decoded["placements"].([]any)[0].(map[string]any)
			return p["home"] == "us" && p["waiting"] == nil && p["at_home"] == 1.0 && p["survives"] == "region"
		})
		if code, decoded := o.doRequest(t, "olga", "operator", "PATCH /v1/placements/default", `{"home":""}`); code != http.StatusOK {
			t.Errorf("without a home: %d %v", code, decoded)
		}
	})
	t.Run("placements are added, paused and removed", func(t *testing.T) { placements(t, o) })
	t.Run("a leader is moved", func(t *testing.T) {
		if code, decoded := o.doRequest(t, "olga", "operator", "POST /v1/shards/1/transfer", `{"node":"core-mars"}`); code == http.StatusOK {
			t.Errorf("to a node that does not exist: %v", decoded)
		}
		await.True(t, "the leader moves", func() bool { // not during an election
			code, _ := o.doRequest(t, "olga", "operator", "POST /v1/shards/1/transfer", `{"node":"core-ap"}`)
			return code == http.StatusOK
		})
	})

	await.True(t, "rebalancing is on", func() bool { return o.region(t, "eu")["rebalancing"] == "on" })
	for _, c := range []struct {
		role, region, body string
		status             int
		state              string
	}{
		{"viewer", "eu", `{"paused":true}`, http.StatusForbidden, "on"},
		{"operator", "mars", `{"paused":true}`, http.StatusNotFound, "on"},
		{"operator", "eu", `{"paused":true,"reason":"cup final"}`, http.StatusOK, "paused"},
		{"operator", "eu", `{}`, http.StatusBadRequest, "paused"},
		{"operator", "eu", `{"paused":false}`, http.StatusOK, "on"},
	} {
		if code, decoded := o.doRequest(t, "olga", c.role, "PUT /v1/regions/"+c.region+"/rebalancing", c.body); code != c.status {
			t.Errorf("%v: %d %v", c, code, decoded)
		}
		await.True(t, "rebalancing is "+c.state, func() bool { return o.region(t, "eu")["rebalancing"] == c.state })
	}
	if code, _ := o.doRequest(t, "vic", "viewer", "POST /v1/regions/eu/drain", ""); code != http.StatusForbidden || o.region(t, "eu")["state"] != "active" {
		t.Errorf("a viewer drains a region: %d", code)
	}
	if code, decoded := o.doRequest(t, "olga", "operator", "POST /v1/regions/eu/drain", `{"reason":"new switches"}`); code != http.StatusOK || decoded["state"] != "draining" {
		t.Fatalf("%d %v", code, decoded)
	}
	await.True(t, "eu is drained", func() bool { return o.region(t, "eu")["state"] == "drained" })
	if r := o.region(t, "eu"); r["leads"] != 0.0 || r["sessions"] != 0.0 || r["reason"] != "new switches" {
		t.Errorf("drained: %v", r)
	}
	await.True(t, "the client is elsewhere", func() bool { return ann.Session().Region != "eu" })
	if n := known(); n != 4 {
		t.Errorf("clients of eu get %d endpoints, want those of two other regions", n)
	}
	_, log := o.doRequest(t, "mia", "moderator", "GET /v1/audit?limit=500", "")
	var actors []string
	for _, r := range log["records"].([]any) {
		if r := r.(map[string]any); r["action"] == "put_region" {
			actors = append(actors, r["actor"].(string))
		}
	}
	// The regions have a federation process of their own, and either process may mark
	// the region as drained.
	begun, ended, _ := strings.Cut(strings.Join(actors, " "), " ")
	if begun != "spiffe://barrage/dev/federation/office/olga" || ended != "spiffe://barrage/dev/federation/office" && ended != "spiffe://barrage/dev/federation/dev" {
		t.Errorf("the audit log names %q", actors)
	}
	if code, decoded := o.doRequest(t, "olga", "operator", "POST /v1/regions/eu/return", ""); code != http.StatusOK || decoded["state"] != "active" {
		t.Errorf("%d %v", code, decoded)
	}
	await.True(t, "clients may come to eu again", func() bool { return known() == 6 })

	ann.Close()
	stopping := time.Now()
	stop()
	var last map[string]any
	await.True(t, "core is missed", func() bool {
		_, last = o.doRequest(t, "vic", "viewer", "GET /v1/regions", "")
		return last["problem"] != nil
	})
	// The edges stop before core does. Usually the last status was read before that, and has all
	// three. On a busy machine it may have been read in between.
	want := 0
	for _, r := range last["regions"].([]any) {
		for _, e := range r.(map[string]any)["edges"].([]any) {
			if e.(map[string]any)["draining"] == nil {
				want += 2
			}
		}
	}
	if at, err := time.Parse(time.RFC3339Nano, last["at"].(string)); err != nil || at.Before(stopping) && want != 6 {
		t.Errorf("the status from before the stop has lost edges: %v, %v", last, err)
	}
	if n := known(); n != want || len(last["regions"].([]any)) != 3 {
		t.Errorf("without core, clients get %d endpoints, want %d; the last status is %v", n, want, last)
	}
	if code, decoded := o.doRequest(t, "olga", "operator", "POST /v1/regions/eu/drain", ""); code != http.StatusServiceUnavailable {
		t.Errorf("without core a drain is answered with %d %v", code, decoded)
	}
	if code, why := get(t, "http://"+o.status.Addr().String()+"/readyz"); code != http.StatusOK {
		t.Errorf("the process still returns endpoints, but is not ready: %d %s", code, why)
	}
}

func get(t *testing.T, url string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(body)
}

func TestBadRequestsGetRemedy(t *testing.T) {
	dir := t.TempDir()
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := ca.Write(filepath.Join(dir, "ca")); err != nil {
		t.Fatal(err)
	}
	right, wrong := certificate(t, dir, pki.Federation), certificate(t, dir, pki.Operator)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for want, change := range map[string]func(*federation.Config){
		"role federation":           func(c *federation.Config) { c.TLS = "nowhere" },
		"its role must be":          func(c *federation.Config) { c.TLS = wrong },
		"set at least one core":     func(c *federation.Config) { c.Core = nil },
		"want host:port":            func(c *federation.Config) { c.Core = []string{"core"} },
		"sent unencrypted":          func(c *federation.Config) { c.Listen = "0.0.0.0:0" },
		"set both or neither":       func(c *federation.Config) { c.Cert = "x" },
		"cert, key: open nowhere":   func(c *federation.Config) { c.Cert, c.Key = "nowhere", "nowhere" },
		"use ALGORITHM":             func(c *federation.Config) { c.Auth.Keys = []string{"x"} },
		"prefix is only for edges":  func(c *federation.Config) { c.Auth.Keys, c.Auth.Prefix = []string{"HS256:x"}, "a:" },
		"address already in use":    func(c *federation.Config) { c.Listen = taken.Addr().String() },
		"address with --listen":     func(c *federation.Config) { c.Listen = taken.Addr().String() },
		"set the region":            func(c *federation.Config) { c.Region = "" },
		"set a name for this":       func(c *federation.Config) { c.Name = "" },
		"set the directory of this": func(c *federation.Config) { c.TLS = "" },
	} {
		cfg := federation.Default()
		cfg.TLS, cfg.Listen = right, "127.0.0.1:0"
		change(&cfg)
		log := slog.New(slog.DiscardHandler)
		status, err := ops.Start(ops.Config{Listen: "off"}, log)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := federation.Open(t.Context(), cfg, status, log); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// token signs a token for the admin API.
func (o *office) token(t *testing.T, user, role string) string {
	t.Helper()
	c := token.Claims{Admin: role}
	c.Subject, c.ExpiresAt = user, jwt.NewNumericDate(time.Now().Add(time.Hour))
	raw, err := token.Sign(c, token.EdDSA, o.key, "")
	if err != nil {
		t.Fatal(err)
	}
	return raw
}
