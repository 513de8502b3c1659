package location_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/peer/outbound/outboundtest"
)

// The server refuses everything. Its refusal shows that a request has passed the proxy and TLS.
func TestBucketsAndURLsUseProxyAndPrivateCA(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code></Error>")
	}))
	defer server.Close()
	setenv(t, "AWS_ENDPOINT_URL_S3=https://s3.example.com", "AWS_REGION=eu", "AWS_S3_ADDRESSING_STYLE=path",
		"AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret", "AWS_EC2_METADATA_DISABLED=true")

	for _, place := range []string{"s3://chat/backups/", "https://s3.example.com/chat/a.backup"} {
		proxy := outboundtest.NewProxy(t, server.Listener.Addr().String(), (*httptest.Server).Start)
		network := outboundtest.Load(t, outbound.Config{Proxy: proxy.URL(), CA: outboundtest.CAFile(t, server)})

		target := location.Target{Name: place, Network: network, Progress: func() {}}
		_, err := target.Store(t.Context(), backup.Header{Cluster: "A", Content: backup.All, Time: time.Now()}, text("a", nil))
		failsWith(t, err, "status 403, AccessDenied")

		_, err = location.Find(t.Context(), place, nil, t.TempDir(), network)
		failsWith(t, err, "status 403, AccessDenied")

		if asked := slices.Compact(proxy.Destinations()); !slices.Equal(asked, []string{"s3.example.com:443"}) {
			t.Errorf("%s: the proxy was asked for %q, want only s3.example.com:443", place, asked)
		}
	}
}
