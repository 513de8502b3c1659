package backend

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	official "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/peer/outbound/outboundtest"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

var secretText = secretOf("s")

func secretOf(letter string) string {
	return "whsec_" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32)))
}

func newClient(t *testing.T, address, secrets string) *Client {
	t.Helper()
	return newClientIn(t, nil, address, secrets)
}

func newClientIn(t *testing.T, network *outbound.Network, address, secrets string) *Client {
	t.Helper()
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	c, err := NewClient("test", u, tempfile.Write(t, "check.secret", secrets), 4, `{"ok":true}`, network)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func post(t *testing.T, c *Client) error {
	t.Helper()
	var response struct{ OK bool }
	err := c.Post(t.Context(), map[string]string{"text": "hé"}, &response)
	if err == nil && !response.OK {
		t.Error("the answer was not read")
	}
	return err
}

// yes responds to requests whose signature the official library accepts.
func yes(t *testing.T) http.HandlerFunc {
	webhook, err := official.NewWebhook(secretText)
	if err != nil {
		t.Fatal(err)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err := errors.Join(err, webhook.Verify(body, r.Header)); err != nil {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"ok":true}`)
	}
}

// HTTPS connections are reused, so that a client does not wait for a handshake.
func TestHTTPSConnectionsAreKept(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		var connections atomic.Int32
		server := httptest.NewUnstartedServer(yes(t))
		server.EnableHTTP2 = http2
		server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				connections.Add(1)
			}
		}
		server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
		server.StartTLS()
		defer server.Close()
		if post(t, newClient(t, server.URL, secretText)) == nil {
			t.Error("a certificate of an unknown authority was accepted")
		}
		network := outboundtest.Load(t, outbound.Config{CA: outboundtest.CAFile(t, server)})
		c := newClientIn(t, network, server.URL, secretText)
		before := connections.Load()
		for range 20 {
			if err := post(t, c); err != nil {
				t.Fatal(err)
			}
		}
		// With HTTP/1, net/http drops a connection if its writer gets no CPU for 50 ms after the response.
		if n := connections.Load() - before; n > 5 || http2 && n != 1 {
			t.Errorf("HTTP/2 %t: 20 requests took %d connections", http2, n)
		}
	}
}

// A service may close an idle connection just as the edge reuses it.
func TestServiceMayCloseIdleConnections(t *testing.T) {
	type used struct{}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if before, _ := r.Context().Value(used{}).(*atomic.Bool); before.Swap(true) {
			panic(http.ErrAbortHandler) // closes the connection without a response
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"ok":true}`)
	}))
	server.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, used{}, new(atomic.Bool))
	}
	server.Start()
	defer server.Close()
	c := newClient(t, server.URL, secretText)
	for n := range 5 {
		if err := post(t, c); err != nil {
			t.Fatalf("request %d: %v", n, err)
		}
	}
}

func TestCloseEndsRequests(t *testing.T) {
	requested := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the server notices the end of the connection only after the body
		close(requested)
		<-r.Context().Done()
	}))
	defer server.Close()
	c := newClient(t, server.URL, secretText)
	done := make(chan error, 1)
	go func() { done <- c.Post(context.WithoutCancel(t.Context()), nil, nil) }()
	<-requested
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("the request ended with %v", err)
	}
}

func TestWhereURLsMayLead(t *testing.T) {
	for address, want := range map[string][2]string{ // over https, and over http
		"127.0.0.1":          {"", ""},
		"::1":                {"", ""},
		"10.1.2.3":           {"", ""},
		"100.64.1.1":         {"", ""},
		"fd00::1":            {"", ""},
		"203.0.113.7":        {"", "use https"},
		"2001:db8::1":        {"", "use https"},
		"169.254.1.1":        {"link-local", "link-local"},
		"::ffff:169.254.1.1": {"link-local", "link-local"},
		"fe80::1%eth0":       {"link-local", "link-local"},
		"0.0.0.0":            {"unspecified", "unspecified"},
		"224.0.0.1":          {"multicast", "multicast"},
	} {
		for i, encrypted := range []bool{true, false} {
			err := permit(netip.MustParseAddr(address), encrypted)
			if want[i] == "" && err != nil || want[i] != "" && (err == nil || !strings.Contains(err.Error(), want[i])) {
				t.Errorf("%s, encrypted %t: %v, want %q", address, encrypted, err, want[i])
			}
		}
	}
}

// TestAddressesAreCheckedWhenConnecting: names are resolved only then.
func TestAddressesAreCheckedWhenConnecting(t *testing.T) {
	var connected atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { connected.Store(true) }))
	defer server.Close()
	// The unspecified address leads to this machine, so it stands for one that is refused.
	c := newClient(t, strings.Replace(server.URL, "127.0.0.1", "0.0.0.0", 1), secretText)
	if err := post(t, c); err == nil || connected.Load() || !strings.Contains(err.Error(), "test.address resolves to a forbidden address") {
		t.Errorf("%v, connected %t", err, connected.Load())
	}
}

func TestSecretFiles(t *testing.T) {
	for text, want := range map[string]string{
		"\n":                        "is empty",
		"password":                  "whsec_",
		"whsec_AAAA":                "has 3 bytes",
		strings.Repeat("\n", 1<<20): "the limit is 4096 bytes",
	} {
		if _, err := readSecrets(tempfile.Write(t, "check.secret", text)); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "openssl") {
			t.Errorf("%.20q: %v, want %q", text, err, want)
		}
	}
	if _, err := readSecrets(filepath.Join(t.TempDir(), "nothing")); err == nil || !strings.Contains(err.Error(), "openssl") {
		t.Errorf("a missing file: %v", err)
	}
	// While a secret is replaced, both sign.
	server := httptest.NewServer(yes(t))
	defer server.Close()
	if err := post(t, newClient(t, server.URL, secretOf("o")+"\r\n"+secretText+"\n")); err != nil {
		t.Error(err)
	}
	if err := post(t, newClient(t, server.URL, secretOf("o"))); err == nil || !strings.Contains(err.Error(), "test.secret") {
		t.Errorf("another secret: %v", err)
	}
}
