package access

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
)

// cluster starts an API server that issues token, and answers 404 for the resource missing.
func cluster(t *testing.T, token, missing string) *rest.Config {
	t.Helper()
	var secrets sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodPatch {
			var s corev1.Secret
			if err := json.NewDecoder(r.Body).Decode(&s); err != nil {
				t.Error(err)
			}
			if s.Type == corev1.SecretTypeServiceAccountToken {
				s.Data = map[string][]byte{"token": []byte(token)}
			}
			secrets.Store(s.Name, s)
		}
		response, found := secrets.Load(path.Base(r.URL.Path))
		if !strings.Contains(r.URL.Path, "/secrets/") {
			response, found = map[string]string{"apiVersion": "v1", "kind": "Object"}, missing == "" || !strings.Contains(r.URL.Path, missing)
		}
		if !found {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		_ = json.NewEncoder(w).Encode(response)
	}))
	t.Cleanup(server.Close)
	return &rest.Config{Host: server.URL, BearerToken: "admin"}
}

func TestFailedClusterKeepsItsEarlierToken(t *testing.T) {
	home := cluster(t, "eu-token", "")
	for _, c := range []struct{ token, missing, wantErr string }{
		{token: "first"}, {"second", "serviceaccounts", "first run barrage fleet rollout"}, {"third", "pods", "login proxy"},
	} {
		k, err := Load(t.Context(), home, "barrage", "eu")
		if err != nil {
			t.Fatal(err)
		}
		if err := k.Add(t.Context(), cluster(t, c.token, c.missing), "us"); (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("got %v, want %q", err, c.wantErr)
		}
		if err := k.Save(t.Context()); err != nil {
			t.Fatal(err)
		}
		if users := k.config.AuthInfos; users["us"].Token != "first" || users["eu"].Token != "" || users["eu"].TokenFile == "" {
			t.Errorf("us: %+v, eu: %+v", users["us"], users["eu"])
		}
	}
}

func TestLocalRoutesAreRecognised(t *testing.T) {
	for _, c := range []struct{ server, proxy, want string }{
		{server: "https://k8s.example.com"},
		{server: "https://127.0.0.1:6443", proxy: "http://proxy.example.com:3128"},
		{server: "https://localhost:6443", want: "local address"},
		{server: "https://[::1]:6443", want: "local address"},
		{"https://k8s.example.com", "socks5://127.0.0.1:1080", "on this machine"},
		{"https://k8s.example.com", "http://ann:secret@proxy.example.com", "your own credentials"},
	} {
		admin := &rest.Config{Host: c.server}
		if c.proxy != "" {
			admin.Proxy = func(*http.Request) (*url.URL, error) { return url.Parse(c.proxy) }
		}
		if got := OnlyFromHere(admin); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s through %q: got %q, want %q", c.server, c.proxy, got, c.want)
		}
	}
}

func TestProxyIsKept(t *testing.T) {
	const proxy = "http://proxy.example.com:3128"
	admin := cluster(t, "us-token", "")
	address := strings.TrimPrefix(admin.Host, "http://")
	admin.Proxy = func(*http.Request) (*url.URL, error) { return url.Parse(proxy) }
	admin.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) { // the server is its own proxy
		return new(net.Dialer).DialContext(ctx, network, address)
	}

	k, err := Load(t.Context(), cluster(t, "eu-token", ""), "barrage", "eu")
	if err == nil {
		err = k.Add(t.Context(), admin, "us")
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := k.config.Clusters["us"].ProxyURL; got != proxy {
		t.Errorf("got the proxy %q, want %q", got, proxy)
	}
}
