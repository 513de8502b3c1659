package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

func TestProxySamplesPassAllClientTraffic(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	clients, api := rig.FreeAddress(t), rig.FreeAddress(t)
	c := rig.NewCluster(t, rig.Binary(t))
	rig.Launch(t, c.AddCore(t, "core", "--bootstrap"))
	c.SetPolicies(t, &rpc.Policy{Pattern: "film", Track: rpc.TrackPublic})
	edge := c.NewEdge(t, "edge", c.Addresses, "--listen-http", clients, "--listen-api", api, "--proxy-trusted", "127.0.0.0/8")
	rig.Launch(t, edge)
	cert, key, roots := certs.WriteSelfSigned(t, t.TempDir())

	// sample reads a sample, and replaces each key of changes with its value.
	sample := func(t *testing.T, name, backend string, changes map[string]string) string {
		data, err := os.ReadFile("../../../docs/examples/proxy/" + name)
		if err != nil {
			t.Fatal(err)
		}
		changes["127.0.0.1:8080"], changes["/etc/ssl/chat/fullchain.pem"], changes["/etc/ssl/chat/privkey.pem"] = backend, cert, key
		text := string(data)
		for from, to := range changes {
			if !strings.Contains(text, from) {
				t.Fatalf("%s has no %q", name, from)
			}
			text = strings.ReplaceAll(text, from, to)
		}
		return text
	}
	for name, start := range map[string]func(*testing.T, string, string){
		"nginx": func(t *testing.T, address, backend string) {
			runNginx(t, sample(t, "nginx.conf", backend, map[string]string{"listen 443": "listen " + address}))
		},
		"caddy": func(t *testing.T, address, backend string) {
			site := sample(t, "Caddyfile", backend, map[string]string{"chat.example.com {": "https://" + address + " {\nbind 127.0.0.1", "# tls": "tls"})
			conf, home := tempfile.Write(t, "Caddyfile", "{\nadmin off\nauto_https off\n}\n"+site), t.TempDir()
			rig.NewProcess(t, "caddy", "env", "", "XDG_DATA_HOME="+home, "XDG_CONFIG_HOME="+home,
				need.Program(t, "caddy"), "run", "--adapter", "caddyfile", "--config", conf).Start(t)
		},
	} {
		t.Run(name, func(t *testing.T) {
			// A separate edge has the server API on a second port, which gets a second proxy.
			proxy := func(backend string) string {
				address := rig.FreeAddress(t)
				start(t, address, backend)
				return awaitPort(t, address)
			}
			checkClientTraffic(t, c, name, proxy(clients), proxy(api), &tls.Config{RootCAs: roots})
			if log := edge.Output(t); strings.Contains(log, "X-Forwarded-For") {
				t.Errorf("the proxy does not report the client's address:\n%s", log)
			}

			echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Received", r.Header.Get("X-Forwarded-For"))
			}))
			defer echo.Close()
			checkForwardedIsAppended(t, proxy(echo.Listener.Addr().String()), &tls.Config{RootCAs: roots})
		})
	}
}

// checkForwardedIsAppended plays a CDN. If the proxy dropped its header, proxy.trusted could not reveal the viewer.
func checkForwardedIsAppended(t *testing.T, address string, secure *tls.Config) {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+address, nil)
	req.Header.Set("X-Forwarded-For", "203.0.113.1")

	res, err := (&http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()

	if got, want := res.Header.Get("Received"), "203.0.113.1, 127.0.0.1"; got != want {
		t.Errorf("X-Forwarded-For is %q, want %q", got, want)
	}
}

// checkClientTraffic uses each kind of route. name is both the user and the room.
func checkClientTraffic(t *testing.T, c *rig.Cluster, name, address, api string, secure *tls.Config) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	token, err := c.Token(name)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := client.Dial(ctx, client.Config{
		Endpoints: []string{"wss://" + address + "/v1/ws"}, TLS: secure,
		Token: func(context.Context) (string, error) { return token, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Join(ctx, name, client.JoinOptions{}, client.Events{}); err != nil {
		t.Fatal(err)
	}

	web := &http.Transport{TLSClientConfig: secure.Clone(), ForceAttemptHTTP2: true}
	defer web.CloseIdleConnections()
	request := func(method, url, body string) *bufio.Scanner {
		req, err := http.NewRequestWithContext(ctx, method, "https://"+url, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
		res, err := web.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = res.Body.Close() })
		if res.StatusCode >= http.StatusMultipleChoices {
			reason, _ := io.ReadAll(res.Body)
			t.Fatalf("%s %s: %s: %s", method, url, res.Status, reason)
		}
		return bufio.NewScanner(res.Body)
	}
	request(http.MethodGet, address+"/sdk/barrage.js", "")
	request(http.MethodGet, address+"/v1/tracks/film/comments", "")
	events := request(http.MethodGet, address+"/v1/rooms/"+name+"/events", "")
	request(http.MethodPost, api+"/v1/rooms/"+name+"/messages", `{"text": "through the proxy", "key": "first"}`)
	for events.Scan() {
		if strings.Contains(events.Text(), "through the proxy") {
			return
		}
	}
	t.Fatalf("the message did not arrive as an event: %v", events.Err())
}
