package admin

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/peer/proxy"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

// fakeCore is a cluster of eu, us and ap in memory. Changes of a region take effect
// at once.
type fakeCore struct {
	rpc.OperatorClient
	state    *rpc.ControlState
	down     error // every call fails with it
	actors   []string
	response *rpc.ControlResult // to changes

	revokedMS int64 // when all staff were signed out
}

func newCore() *fakeCore {
	c := &fakeCore{state: &rpc.ControlState{Cluster: "test"}, response: &rpc.ControlResult{}}
	for _, r := range []string{"ap", "eu", "us"} {
		c.state.Nodes = append(c.state.Nodes, &rpc.Node{Id: "c-" + r, Region: r, Voter: true})
		c.state.Edges = append(c.state.Edges, &rpc.Edge{Name: "e-" + r, Region: r, Endpoints: []string{"wss://" + r}, Sessions: 5})
	}
	return c
}

func (c *fakeCore) Latest() cluster.Status {
	var responses []*rpc.NodeStatus
	for _, n := range c.state.Nodes {
		responses = append(responses, &rpc.NodeStatus{Node: n, Shards: []*rpc.ShardStatus{{Leader: "c-eu", Voters: []string{"c-ap", "c-eu", "c-us"}}}})
	}
	return cluster.Status{View: region.NewView(c.state, responses), State: c.state, At: time.Now(), Err: c.down}
}

func (c *fakeCore) Refresh(context.Context) cluster.Status { return c.Latest() }

func (c *fakeCore) Activity(context.Context) *region.Activity { return nil }

func (c *fakeCore) SetRegion(ctx context.Context, p *rpc.PutRegion, _ ...grpc.CallOption) (*rpc.ControlResult, error) {
	if c.response.GetCode() != 0 {
		return c.response, nil
	}
	sent, _ := metadata.FromOutgoingContext(ctx)
	c.actors = append(c.actors, sent.Get(rpc.MetaActor)...)
	for i, r := range c.state.Regions {
		if r.Name == p.Region.Name {
			c.state.Regions[i] = p.Region
			return c.response, nil
		}
	}
	c.state.Regions = append(c.state.Regions, p.Region)
	return c.response, nil
}

func (c *fakeCore) DropUser(_ context.Context, d *rpc.DisconnectUser, _ ...grpc.CallOption) (*rpc.ControlResult, error) {
	if !d.GetRevoke() || d.GetReason() != "stolen" || d.GetLeewayMs() != 30_000 {
		return &rpc.ControlResult{Code: uint32(protocol.Unavailable), Message: "upgrade all core nodes"}, nil
	}
	return c.response, nil
}

func (c *fakeCore) GetStaffRevocation(context.Context, *rpc.StaffRevocationRequest, ...grpc.CallOption) (*rpc.StaffRevocation, error) {
	return &rpc.StaffRevocation{RevokedMs: c.revokedMS}, nil
}

func (c *fakeCore) GetPolicies(context.Context, *rpc.StatusRequest, ...grpc.CallOption) (*rpc.Policies, error) {
	return nil, status.Error(codes.Unavailable, "connection refused")
}

func (c *fakeCore) SetPolicies(context.Context, *rpc.PutPolicies, ...grpc.CallOption) (*rpc.ControlResult, error) {
	return &rpc.ControlResult{Code: uint32(protocol.EpochChanged), Message: "the policies are of version 8"}, nil
}

// A tester calls an API as users with all roles.
type tester struct {
	api  *API
	core *fakeCore
	key  any
}

func newTester(t *testing.T) *tester {
	t.Helper()
	private, public, err := token.NewKey(token.EdDSA)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "key.pem")
	if err := os.WriteFile(path, public, 0o600); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	verifier, err := access.New(access.Config{Issuer: keys.Issuer{Keys: []string{"EdDSA:" + path}}}, log)
	if err != nil {
		t.Fatal(err)
	}
	x := &tester{core: newCore()}
	if x.key, _, err = token.ParsePrivate(private); err != nil {
		t.Fatal(err)
	}
	x.api, err = New(Options{Client: proxy.LastHop, Cluster: x.core, Core: x.core, Verifier: verifier, Region: "us"}, log, prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// request makes a request with a token of the role. The user has the role's name; ""
// sends no token.
func (x *tester) request(t *testing.T, role, method, path, body string) (int, http.Header, map[string]any) {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
	if role != "" {
		c := token.Claims{Admin: role}
		c.Subject, c.ExpiresAt = role, jwt.NewNumericDate(time.Now().Add(time.Hour))
		raw, err := token.Sign(c, token.EdDSA, x.key, "")
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+raw)
	}
	w := httptest.NewRecorder()
	x.api.ServeHTTP(w, r)
	response := map[string]any{}
	if err := json.Unmarshal(w.Body.Bytes(), &response); err != nil {
		t.Errorf("%s %s answers %q: %v", method, path, w.Body, err)
	}
	return w.Code, w.Result().Header, response
}

func TestRoutesRequireTheirRoles(t *testing.T) {
	x := newTester(t)
	roles := append([]string{""}, token.AdminRoles()...)
	for _, r := range x.api.routes {
		if r.role == access.NoRole {
			t.Errorf("nobody may %s", r.Pattern)
		}
		if r.Method() != http.MethodGet && r.role < access.Moderator {
			t.Errorf("%s changes something, and %s may do it", r.Pattern, r.role)
		}
		path := strings.NewReplacer("{region}", "eu", "{room}", "lobby", "{shard}", "1", "{webhook}", "shop", "{event}", "final").Replace(r.Path())
		for i, role := range roles {
			if access.Role(i) >= r.role {
				break // the handler's result does not matter here, because core does most of it
			}
			want := http.StatusForbidden
			if role == "" {
				want = http.StatusUnauthorized
			}
			if code, _, response := x.request(t, role, r.Method(), path, "{"); code != want || response["hint"] == "" {
				t.Errorf("%s as %q: %d %v, want %d", r.Pattern, role, code, response, want)
			}
		}
	}
}

// TestRouteWithoutRoleIsForbidden: a route whose role was forgotten must be refused to
// all callers.
func TestRouteWithoutRoleIsForbidden(t *testing.T) {
	x := newTester(t)
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/new", nil)
	if _, err := x.api.authorise(r, access.NoRole); problemOf(err).Status != http.StatusUnauthorized {
		t.Errorf("without a token: %v", err)
	}
	code, _, _ := x.request(t, "admin", http.MethodGet, "/v1/me", "")
	x.api.mux.HandleFunc("GET /v1/new", func(w http.ResponseWriter, r *http.Request) {
		x.api.serve(w, r, &route{Route: rest.Route{Pattern: "GET /v1/new"}})
	})
	if got, _, _ := x.request(t, "admin", http.MethodGet, "/v1/new", ""); code != http.StatusOK || got != http.StatusForbidden {
		t.Errorf("an admin gets %d, and %d without a role", code, got)
	}
}

func TestOpenAPIMatchesRoutes(t *testing.T) {
	x := newTester(t)
	code, _, document := x.request(t, "", http.MethodGet, "/v1/openapi.json", "")
	if code != http.StatusOK {
		t.Fatal(code)
	}
	seen, ids := 0, map[any]bool{}
	for path, operations := range document["paths"].(map[string]any) {
		for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
			operation, described := operations.(map[string]any)[strings.ToLower(method)].(map[string]any)
			full := strings.NewReplacer("{region}", "eu", "{room}", "lobby", "{shard}", "1", "{webhook}", "shop", "{event}", "final").Replace(path)
			got, _, _ := x.request(t, "", method, full, "")
			if described == (got == http.StatusMethodNotAllowed || got == http.StatusNotFound) {
				t.Errorf("%s %s answers %d; described: %t", method, path, got, described)
			}
			if !described {
				continue
			}
			seen++
			if id := operation["operationId"]; ids[id] {
				t.Errorf("two operations are called %s", id)
			} else {
				ids[id] = true
			}
		}
	}
	if seen != len(x.api.routes) {
		t.Errorf("%d operations are described, and there are %d", seen, len(x.api.routes))
	}
	schemas := document["components"].(map[string]any)["schemas"].(map[string]any)
	for _, part := range strings.Split(string(x.api.document), `"$ref":"#/components/schemas/`)[1:] {
		if name, _, _ := strings.Cut(part, `"`); schemas[name] == nil {
			t.Errorf("the schema %s is referred to and does not exist", name)
		}
	}
}

func TestInvalidRequestsAreRejected(t *testing.T) {
	x := newTester(t)
	for _, c := range []struct {
		method, path, body string
		code               int
		wantText           string
	}{
		{"GET", "/v1/nothing", "", 404, "nothing at this path"},
		{"DELETE", "/v1/regions/eu/drain", "", 405, "supports POST"},
		{"GET", "/v1/regions/moon", "", 404, "known regions: ap, eu, us"},
		{"GET", "/v1/rooms?limt=3", "", 400, `unknown parameter "limt"`},
		{"GET", "/v1/rooms?limit=3&limit=4", "", 400, "more than once"},
		{"GET", "/v1/rooms?limit=-3", "", 400, "whole number"},
		{"GET", "/v1/rooms?limit=4294967296", "", 400, "whole number"},
		{"GET", "/v1/rooms?pattern=%zz", "", 400, "malformed"},
		{"POST", "/v1/regions/eu/drain", `{"raeson":"x"}`, 400, `unknown field "raeson"`},
		{"POST", "/v1/regions/eu/drain", `{"reason":7}`, 400, "reason must be a string, not a number"},
		{"POST", "/v1/regions/eu/drain", `{} {}`, 400, "more after"},
		{"POST", "/v1/regions/eu/drain", `[`, 400, "body"},
		{"POST", "/v1/regions/eu/lose", ``, 400, "reason is missing"},
		{"PUT", "/v1/policies", `{"policies":[]}`, 400, "version is missing"},
		{"PUT", "/v1/policies", `{"version":7}`, 400, "policies is missing"},
		{"PUT", "/v1/policies", `{"version":7,"policies":null}`, 400, "policies is missing"},
		{"PUT", "/v1/policies", `{"version":7,"policies":[{"pattern":"*"}]}`, 409, "of version 8"},
		{"PUT", "/v1/policies", `{"version":7,"policies":[{"pattern":"` + strings.Repeat("x", maxBody) + `"}]}`, 413, "more than"},
		{"PUT", "/v1/regions/eu/endpoints", `{"endpoints":["http://eu"]}`, 400, "wss://"},
		{"POST", "/v1/rooms/lobby/moderation", `{"action":"kick"}`, 400, "must be retract"},
		{"POST", "/v1/rooms/a%20b/moderation", `{"action":"mute","user":"ann"}`, 400, "room name"},
		{"POST", "/v1/users/a%20b/erase", `{}`, 400, "needs a user id"},
		{"POST", "/v1/users/bob/erase", `{"rooms":""}`, 400, "rooms is empty"},
		{"GET", "/v1/policies", "", 503, "connection refused"},
		{"POST", "/v1/users/a%20b/disconnect", "", 400, "not a user id"},
		{"POST", "/v1/users/bob/disconnect", "", 503, "upgrade all core nodes"},
	} {
		code, _, response := x.request(t, "admin", c.method, c.path, c.body)
		if message, _ := response["message"].(string); code != c.code || !strings.Contains(message, c.wantText) || response["code"] == "" {
			t.Errorf("%s %s %.80s: %d %v, want %d and %q", c.method, c.path, c.body, code, response, c.code, c.wantText)
		}
	}
}

func TestDisconnectUser(t *testing.T) {
	x := newTester(t)
	code, _, response := x.request(t, "moderator", http.MethodPost, "/v1/users/bob/disconnect", `{"revoke":true,"reason":"stolen"}`)
	if code != http.StatusOK || response["user"] != "bob" || response["revoked"] != true || response["until_ms"] == nil {
		t.Errorf("%d %v", code, response)
	}
}

func TestDrainChecksStateAndObstacles(t *testing.T) {
	x := newTester(t)
	state := func(role, verb, name, body string) string {
		code, _, response := x.request(t, role, http.MethodPost, "/v1/regions/"+name+"/"+verb, body)
		if code != http.StatusOK {
			return response["code"].(string)
		}
		return response["state"].(string)
	}
	for _, c := range []struct{ verb, region, body, want string }{
		{"drain", "eu", `{"reason":"paint"}`, "draining"},
		{"drain", "eu", ``, "draining"},
		{"drain", "us", ``, "obstacles"}, // two of three voters would be off
		{"drain", "us", `{"force":true}`, "draining"},
		{"lose", "us", `{"reason":"flood"}`, "lost"},
		{"drain", "us", `{"force":true}`, "not_active"},
		{"return", "us", ``, "active"},
	} {
		if got := state("operator", c.verb, c.region, c.body); got != c.want {
			t.Errorf("%s %s: %s, want %s", c.verb, c.region, got, c.want)
		}
	}
	if len(x.core.actors) != 5 || x.core.actors[0] != "operator" {
		t.Errorf("core was told that these asked: %v", x.core.actors)
	}
	x.core.response = &rpc.ControlResult{Code: uint32(protocol.EpochChanged), Message: "somebody was faster"}
	if got := state("operator", "return", "eu", ""); got != "epoch_changed" {
		t.Error(got)
	}
	x.core.response, x.core.down = &rpc.ControlResult{}, errors.New("no core node answers")
	if got := state("operator", "return", "eu", ""); got != "unavailable" {
		t.Errorf("while core is away: %s", got)
	}
}

// Some changes must not be made twice, such as a clearing or the rotation of a webhook's key.
func TestUnknownOutcomeIsNotCalledRepeatable(t *testing.T) {
	got := problemOf(status.Error(codes.Aborted, "connection lost")).Message

	if want := "the outcome is unknown: connection lost"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLostShardIsNotALostCore(t *testing.T) {
	const detail = "core node c1 reaches no replica of shard 2"

	got := problemOf(status.Error(codes.Unavailable, detail)).Message

	if want := "core cannot serve the request: " + detail; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEndpointDiscovery(t *testing.T) {
	x := newTester(t)
	first := func(query string) string {
		code, header, response := x.request(t, "", http.MethodGet, "/v1/endpoints"+query, "")
		if code != http.StatusOK || header.Get("Access-Control-Allow-Origin") != "*" || !strings.Contains(header.Get("Cache-Control"), "max-age=") {
			t.Errorf("%d %v", code, header)
		}
		return response["endpoints"].([]any)[0].(string)
	}
	if got := first("?region=eu") + first(""); got != "wss://euwss://us" {
		t.Errorf("from eu, and from here: %s", got)
	}
	x.core.down = errors.New("no core node answers")
	if got := first("?region=ap"); got != "wss://ap" {
		t.Errorf("while core is away: %s", got)
	}
	x.core.down = errors.New("no core node answers")
	if got := first(""); got == "wss://us" {
		t.Errorf("a process that reaches no core node lists its own region first: %s", got)
	}
	x.core.state.Edges = nil
	if code, header, response := x.request(t, "", http.MethodGet, "/v1/endpoints", ""); code != http.StatusServiceUnavailable || response["code"] != "no_edge" || header.Get("Cache-Control") != "no-store" {
		t.Errorf("without edges: %d %v %v", code, response, header)
	}
}

func TestRateLimitPerAddress(t *testing.T) {
	x := newTester(t)
	synctest.Test(t, func(t *testing.T) { // no time passes, so the address gets no new allowance
		request := func(from string) int {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/endpoints", nil)
			r.Header.Set("X-Forwarded-For", "6.6.6.6, "+from)
			w := httptest.NewRecorder()
			x.api.ServeHTTP(w, r)
			return w.Code
		}
		refused := 0
		for range addressBurst + 200 {
			if request("10.0.0.1") == http.StatusTooManyRequests {
				refused++
			}
		}
		// One other address may share the slot of the first by chance, so two are tried.
		if other := min(request("10.0.0.2"), request("10.0.0.3")); refused == 0 || other != http.StatusOK {
			t.Errorf("%d requests of one address were refused; another one gets %d", refused, other)
		}
	})
}

// A caller may believe that an option limits a change, so no change may ignore one.
func TestChangesRejectUnknownOptions(t *testing.T) {
	for _, r := range newTester(t).api.routes {
		if r.Method() == http.MethodGet || r.Pattern == "POST /v1/webhooks/{webhook}/test" {
			continue // it changes nothing
		}

		t.Run(r.Pattern, func(t *testing.T) {
			request := httptest.NewRequestWithContext(t.Context(), r.Method(), "/", strings.NewReader(`{"only": "lobby"}`))
			_, err := r.Serve(t.Context(), request)
			if err == nil || !strings.Contains(err.Error(), `unknown field "only"`) {
				t.Errorf("got %v, want an error about the unknown field", err)
			}
		})
	}
}
