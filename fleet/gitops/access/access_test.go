package access

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/protocol/testkit/fakekube"
)

// cluster starts an API server that issues token, and answers 404 for the resource missing.
func cluster(t *testing.T, token, missing string) *rest.Config {
	t.Helper()
	api, _ := fakekube.Start(t)
	api.Token = token
	api.Put("barrage/serviceaccounts/"+render.ControllerAccount, "{}")
	if missing != "" {
		api.Fail(missing, http.StatusNotFound)
	}
	return &rest.Config{Host: api.URL, BearerToken: "admin"}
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
	address, _, _ := strings.Cut(strings.TrimPrefix(admin.Host, "http://"), "/")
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
