package acme

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/peer/outbound/outboundtest"
)

// The CA refuses everything. Its refusal shows that a request has passed the proxy and TLS.
func TestCAIsReachedThroughProxyWithPrivateRoots(t *testing.T) {
	ca := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, `{"type":"urn:ietf:params:acme:error:unauthorized","detail":"closed for the test"}`)
	}))
	defer ca.Close()
	proxy := outboundtest.NewProxy(t, ca.Listener.Addr().String(), (*httptest.Server).Start)

	cfg := offline(t)
	cfg.Directory = "https://acme.example.com/dir"
	cfg.Network = outboundtest.Load(t, outbound.Config{Proxy: proxy.URL(), CA: outboundtest.CAFile(t, ca)})
	m := open(t, cfg, domain, t.TempDir())
	m.run()

	m.awaitProblem(t, "closed for the test")
}
