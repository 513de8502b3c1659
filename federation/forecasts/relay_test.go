package forecasts

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestReadBestPrefersLeaseHolder(t *testing.T) {
	serve := func(status int, body string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}))
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	leader, follower := serve(200, `{"region":"eu","leader":true}`), serve(200, `{"region":"eu"}`)
	old, other := serve(404, "not found"), serve(200, "{}")
	if o, err := readBest(t.Context(), &http.Client{}, []string{follower, leader, old, follower}); err != nil || !o.Leader {
		t.Errorf("with a leader: %+v, %v", o, err)
	}
	if o, err := readBest(t.Context(), &http.Client{}, []string{old, follower}); err != nil || o.Region != "eu" {
		t.Errorf("without a leader: %+v, %v", o, err)
	}
	if _, err := readBest(t.Context(), &http.Client{}, []string{old, other}); err == nil || !strings.Contains(err.Error(), "ops listener of a predictor") {
		t.Errorf("without a predictor: %v", err)
	}
}
