package rules

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	official "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/barrage-im/barrage/edge-node/backend"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

var secretText = "whsec_" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("s", 32)))

// serveJSON serves a moderation hook over HTTP. It verifies each request with the official
// library.
func serveJSON(t *testing.T, ln net.Listener, check checkFunc) {
	server := httptest.NewUnstartedServer(jsonCheck(t, check))
	_ = server.Listener.Close()
	server.Listener = ln
	server.Start()
	t.Cleanup(server.Close)
}

func jsonCheck(t *testing.T, check checkFunc) http.HandlerFunc {
	webhook, err := official.NewWebhook(secretText)
	if err != nil {
		t.Fatal(err)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the edge has given up
		}
		if err := webhook.Verify(body, r.Header); err != nil {
			t.Errorf("the signature: %v", err)
		}
		var q question
		if err := json.Unmarshal(body, &q); err != nil {
			t.Errorf("the body: %v", err)
		}
		res, err := check(r.Context(), &rpc.CheckRequest{
			Room: q.Room, User: q.User, Name: q.Name, Key: q.Key, Kind: q.Kind, Text: q.Text, Data: q.Data,
			Verdict: q.Verdict, Region: q.Region, DeadlineMs: q.DeadlineMS,
		})
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json; charset=utf-8")
		_ = json.NewEncoder(w).Encode(map[string]any{
			"verdict": res.GetVerdict(), "text": res.GetText(), "reason": res.GetReason(), "categories": res.GetCategories(), "model": "v2",
		})
	}
}

// TestHookRequestBody pins the names that services read.
func TestHookRequestBody(t *testing.T) {
	bodies := make(chan string, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- r.Method + " " + r.URL.String() + " " + r.Header.Get("Content-Type") + " " + string(body)
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"verdict":"pass"}`)
	}))
	defer server.Close()
	h := newHook(t, server.URL+"/check?shop=1")
	for _, c := range []struct {
		req  *rpc.CheckRequest
		want string
	}{
		{
			&rpc.CheckRequest{Room: "live:1", User: "ann", Name: "Ann", Role: "member", Tags: []string{"sub"}, BackEnd: true, Key: "k", Kind: "text", Text: "hé", Data: []byte("{}"), Verdict: "flag", Region: "eu"},
			`{"room":"live:1","user":"ann","name":"Ann","role":"member","tags":["sub"],"back_end":true,"key":"k","kind":"text","text":"hé","data":"e30=","verdict":"flag","region":"eu","deadline_ms":5000}`,
		},
		{&rpc.CheckRequest{}, `{"room":"","user":"","name":"","role":"","tags":[],"back_end":false,"key":"","kind":"","text":"","data":"","verdict":"","region":"","deadline_ms":5000}`},
	} {
		responded := make(chan bool, 1)
		if !h.Check(t.Context(), overload.Chat, c.req, func(_ HookResponse, o backend.Outcome) { responded <- o == backend.Responded }) {
			t.Fatal("the check was not asked")
		}
		if got, want := <-bodies, "POST /check?shop=1 application/json "+c.want; got != want {
			t.Errorf("the service got\n%s, want\n%s", got, want)
		}
		<-responded
	}
}

// Invalid responses over HTTP count as no response. The log says once what to do.
func TestWrongResponsesOverHTTP(t *testing.T) {
	var elsewhere atomic.Bool
	for name, c := range map[string]struct {
		status         int
		kind, response string
		reason, want   string
	}{
		"redirect":       {http.StatusTemporaryRedirect, "", "", "error", "set filter.hook.address to the redirect's target"},
		"bad signature":  {http.StatusUnauthorized, "text/plain", "bad signature", "error", "filter.hook.secret"},
		"wrong path":     {http.StatusNotFound, "text/html", "<html>", "error", "path in filter.hook.address"},
		"broken service": {http.StatusInternalServerError, "application/json", `{"verdict":"pass"}`, "error", "in its own log"},
		"no content":     {http.StatusNoContent, "", "", "error", "status 200"},
		"HTML":           {http.StatusOK, "text/html", `{"verdict":"pass"}`, "garbage", "Content-Type: application/json"},
		"not JSON":       {http.StatusOK, "application/json", "pass", "garbage", "such as"},
		"wrong fields":   {http.StatusOK, "application/json", `{"verdict":"flag","categories":"rude"}`, "garbage", "categories"},
		"no verdict":     {http.StatusOK, "application/json", `{}`, "garbage", "use pass, flag"},
		"wrong verdict":  {http.StatusOK, "application/json", `{"verdict":"ok"}`, "garbage", "use pass, flag"},
		"endless":        {http.StatusOK, "application/json", strings.Repeat(" ", 2*backend.MaxResponse) + `{"verdict":"pass"}`, "garbage", "more than 131072 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/elsewhere" {
					elsewhere.Store(true)
				}
				w.Header().Set("Content-Type", c.kind)
				w.Header().Set("Location", "/elsewhere")
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, c.response)
			}))
			defer server.Close()
			h := newHook(t, server.URL+"/?password=secret")
			var log await.Buffer
			h.log = slog.New(slog.NewTextHandler(&log, nil))
			for range breakAfter - 1 {
				if a := callHook(t, h, "x"); a.ok || !a.requested {
					t.Fatalf("%+v", a)
				}
			}
			if output := log.String(); !strings.Contains(output, c.want) || !strings.Contains(output, "reason="+c.reason) || strings.Count(output, "\n") != 1 {
				t.Errorf("the log has\n%s, want once %q and reason %s", output, c.want, c.reason)
			}
			if a := callHook(t, h, "x"); a.ok || !strings.Contains(log.String(), "pausing requests") {
				t.Errorf("the breaker is not open after wrong answers: %s", log.String())
			}
			if strings.Contains(log.String(), "password") {
				t.Errorf("the log has the query of the URL: %s", log.String())
			}
		})
	}
	if elsewhere.Load() {
		t.Error("a redirect was followed")
	}
}

func TestURLsThatAreRefused(t *testing.T) {
	for address, want := range map[string]string{
		"https://":                     "is not a URL such as",
		"ftp://example.com/":           "is not a URL such as",
		"https://exa mple.com":         "is not a URL such as",
		"https://ann:pass@example.com": "remove it",
		"https://example.com:70000/":   "use 1 to 65535",
		"http://203.0.113.7/check":     "use https",
		"https://169.254.1.1/":         "link-local",
	} {
		cfg := Default()
		cfg.Hook.Address, cfg.Hook.Secret = address, "file"
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "pass@") {
			t.Errorf("%s: %v, want %q", address, err, want)
		}
	}
	cfg := Default()
	cfg.Hook.Address, cfg.Hook.TLS = "https://example.com/check", "dir"
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "hook.secret: a URL needs a secret") || !strings.Contains(err.Error(), "hook.tls is for gRPC") {
		t.Errorf("without secret, with tls: %v", err)
	}
	cfg.Hook.TLS, cfg.Hook.Secret = "", "file"
	if err := cfg.Validate(); err != nil {
		t.Error(err)
	}
}
