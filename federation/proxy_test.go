package federation

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// handlerOf opens a federation process that does not run, and so never calls core.
func handlerOf(t *testing.T, cfg Config) http.Handler {
	t.Helper()
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := ca.Issue(pki.Federation, "f1", nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	cfg.TLS = t.TempDir()
	if err := certificate.Write(cfg.TLS); err != nil {
		t.Fatal(err)
	}

	log := slog.New(slog.DiscardHandler)
	status, err := ops.Start(ops.Config{}, log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = status.Close() })

	cfg.Listen = "127.0.0.1:0"
	cfg.Core = []string{"127.0.0.1:0"}
	s, err := Open(t.Context(), cfg, status, log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = s.listener.Close()
		_ = s.nodes.Close()
	})
	return s.server.Handler
}

func TestOnlyProxiesMayReportAddresses(t *testing.T) {
	for name, c := range map[string]struct {
		behindProxy bool
		trusted     []string
		peer        string
		believed    bool
	}{
		"a proxy on this machine":        {true, nil, "127.0.0.1", true},
		"an ingress":                     {true, nil, "10.1.2.3", true},
		"an ingress with IPv6":           {true, nil, "[fd00::1]", true},
		"a public peer":                  {true, nil, "192.0.2.1", false},
		"a configured public proxy":      {true, []string{"192.0.2.0/24"}, "192.0.2.1", true},
		"outside the configured network": {true, []string{"192.0.2.0/24"}, "10.1.2.3", false},
		"no proxy":                       {false, nil, "10.1.2.3", false},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := Default()
			cfg.BehindProxy = c.behindProxy
			cfg.Proxy.Trusted = c.trusted
			handler := handlerOf(t, cfg)

			// The peer reports many clients. No time passes, so they exceed the rate limit if they count as one.
			refused := 0
			synctest.Test(t, func(t *testing.T) {
				for i := range 600 {
					r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/drill", nil)
					r.RemoteAddr = c.peer + ":9"
					r.Header.Set("X-Forwarded-For", fmt.Sprintf("203.0.113.66, 198.51.100.%d", i%256))
					w := httptest.NewRecorder()
					handler.ServeHTTP(w, r)
					if w.Code == http.StatusTooManyRequests {
						refused++
					}
				}
			})

			if believed := refused == 0; believed != c.believed {
				t.Errorf("%d requests were refused; want the header to be believed: %t", refused, c.believed)
			}
		})
	}
}
