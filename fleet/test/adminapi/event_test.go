package adminapi_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/federation/cmd/event"
	"github.com/barrage-im/barrage/predictor"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
)

// page returns a page of an ops listener, or nothing.
func page(t *testing.T, url string) string {
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	r.Close = true
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}

// startPredictor runs a predictor of a region that cannot read any load. publishes waits until
// autoscalers get a load.
func startPredictor(t *testing.T, o *office, region, state string) (publishes func(load int), stop func()) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg := predictor.Default()
	cfg.Region, cfg.Mode, cfg.Tick, cfg.History, cfg.State, cfg.Ops.Listen = region, predictor.Publish, time.Second, time.Hour, state, ln.Addr().String()
	cfg.Demand.Prometheus, cfg.EventsURL = "http://"+o.status.Addr().String(), "http://"+o.status.Addr().String()+"/events"
	_ = ln.Close()
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	group.Go(func() {
		if err := predictor.Run(ctx, cfg, io.Discard); err != nil {
			t.Error(err)
		}
	})
	stop = func() { cancel(); group.Wait() }
	t.Cleanup(stop)
	return func(load int) {
		t.Helper()
		line := fmt.Sprintf("barrage_predictor_published_load{region=%q} %d\n", region, load)
		await.True(t, line, func() bool { return strings.Contains(page(t, "http://"+cfg.Ops.Listen+"/metrics"), line) })
	}, stop
}

// command runs "barrage event" as a moderator.
func (o *office) command(t *testing.T, args ...string) string {
	t.Helper()
	c := token.Claims{Admin: "moderator"}
	c.Subject, c.ExpiresAt = "mo", jwt.NewNumericDate(time.Now().Add(time.Hour))
	raw, err := token.Sign(c, token.EdDSA, o.key, "")
	path := filepath.Join(t.TempDir(), "token")
	if err != nil || os.WriteFile(path, []byte(raw), 0o600) != nil {
		t.Fatal("no token:", err)
	}
	var out strings.Builder
	if err := event.Command().RunWithInput(t.Context(), append(args, "--api", o.url, "--token-file", path), nil, &out, &out); err != nil {
		t.Fatal(args, err)
	}
	return out.String()
}

// store gives events to core, without the checks of the admin API.
func store(t *testing.T, dir string, definitions map[string]string) {
	t.Helper()
	address, err := os.ReadFile(filepath.Join(dir, "eu", "address"))
	if err != nil {
		t.Fatal(err)
	}
	secure, err := pki.Load(certificate(t, dir, pki.Federation), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	nodes, err := cluster.Dial([]string{strings.TrimSpace(string(address))}, secure)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nodes.Close() }()
	for name, text := range definitions {
		if res, err := rpc.NewOperatorClient(nodes).SetAnnouncement(t.Context(), &rpc.Announce{Name: name, Definition: text}); err != nil || res.GetCode() != 0 {
			t.Fatal(res, err)
		}
	}
}

func TestAnnouncedEventsReachThePredictors(t *testing.T) {
	need.Tier(t, need.Slow)
	dir := t.TempDir()
	stopRegions := startRegions(t, dir)
	o, other := startOffice(t, dir, "eu"), startOffice(t, dir, "us")
	_, o.schema = o.doRequest(t, "", "", "GET /v1/openapi.json", "")
	state := filepath.Join(t.TempDir(), "state")
	eu, stopEU := startPredictor(t, o, "eu", state)
	us, _ := startPredictor(t, other, "us", "")

	soon := fmt.Sprintf(`"start": %q, "end": %q`, time.Now().Add(time.Minute).Format(time.RFC3339), time.Now().Add(time.Hour).Format(time.RFC3339))
	await.True(t, "the event is accepted", func() bool {
		code, response := o.doRequest(t, "site", "moderator", "PUT /v1/events/stream:7", `{`+soon+`, "size": 72000, "region": "eu"}`)
		return code == http.StatusOK && response["next"] != nil
	})
	o.command(t, "set", "always", "--start", "00:00", "--end", "24:00", "--days", "mon-sun", "--timezone", "Asia/Tokyo", "--size", "500")
	eu(72500)
	us(500)
	if out := o.command(t, "list") + o.command(t, "show", "always"); !strings.Contains(out, "stream:7") || strings.Count(out, "weekly on mon-sun in Asia/Tokyo") != 2 {
		t.Errorf("the list is:\n%s", out)
	}
	if _, response := o.doRequest(t, "vic", "viewer", "GET /v1/events?region=us", ""); len(response["events"].([]any)) != 1 {
		t.Errorf("the events of us: %v", response)
	}
	if text := page(t, "http://"+o.status.Addr().String()+"/events"); strings.Contains(text, "stream:7") {
		t.Errorf("names can be read without a token: %s", text)
	}
	if _, response := o.doRequest(t, "mo", "moderator", "GET /v1/audit", ""); !strings.Contains(fmt.Sprint(response), "put_event") {
		t.Errorf("the audit log: %v", response)
	}
	for wantText, c := range map[string][2]string{
		"known regions": {"PUT /v1/events/a", `{` + soon + `, "size": 1, "region": "mars"}`},
		"a number":      {"PUT /v1/events/a", `{` + soon + `, "size": "many"}`},
		"letters":       {"PUT /v1/events/a%20b", `{` + soon + `, "size": 1}`},
		"set timezone":  {"PUT /v1/events/a", `{"start": "2099-01-01 20:00", "end": "22:00", "size": 1}`},
		"already over":  {"PUT /v1/events/a", `{"start": "2020-01-01 20:00Z", "end": "22:00", "size": 1}`},
		"unknown event": {"DELETE /v1/events/a", ""},
	} {
		if code, response := o.doRequest(t, "site", "moderator", c[0], c[1]); code/100 != 4 || !strings.Contains(fmt.Sprint(response), wantText) {
			t.Errorf("%s: %d %v", wantText, code, response)
		}
	}

	// Events that another version has stored do not affect the others.
	unreadable := map[string]string{"no json": "{", "yearly": `{` + soon + `, "size": 7, "repeat": "yearly"}`}
	store(t, dir, unreadable)
	o.doRequest(t, "site", "moderator", "PUT /v1/events/stream:7", `{`+soon+`, "size": 90000}`)
	us(90500)
	eu(90500)
	o.doRequest(t, "vic", "viewer", "GET /v1/events", "")
	for name := range unreadable {
		if out := o.command(t, "list"); !strings.Contains(out, "the event "+name+" cannot be read") || !strings.Contains(out, "90000") {
			t.Errorf("the list with %s is:\n%s", name, out)
		}
		o.command(t, "remove", name)
	}
	other.command(t, "remove", "always")
	eu(90000)

	stopRegions()
	stopEU()
	eu, _ = startPredictor(t, o, "eu", state)
	eu(90000)

	startRegions(t, dir)
	us, _ = startPredictor(t, startOffice(t, dir, "us"), "us", "")
	us(90000)
}
