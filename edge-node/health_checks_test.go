package edgenode

import (
	"net/http"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// If all edges failed the clients' check, a load balancer would shut out the viewers, who can still read.
func TestHealthChecksWithoutQuorum(t *testing.T) {
	t.Parallel()
	core := startCore(t)
	b, _ := startAPI(t, core)
	clients := "http" + strings.TrimSuffix(strings.TrimPrefix(b.edge.Endpoints()[0], "ws"), "/v1/ws")
	backEnds := "http://" + b.edge.listeners.api.Addr().String()
	passes := func(url string) bool {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		return res.StatusCode == http.StatusOK
	}
	await.True(t, "the edge is ready", func() bool { return passes(clients + "/readyz/clients") })

	core.Problems(0, 1, 2)
	await.True(t, "the edge cannot write", func() bool { return !passes(clients + "/readyz/clients") })

	for url, want := range map[string]bool{clients + "/readyz": true, clients + "/": true, backEnds + "/readyz": false} {
		if got := passes(url); got != want {
			t.Errorf("%s: passes is %v, want %v", url, got, want)
		}
	}

	b.edge.draining.Store(true)
	if passes(clients + "/readyz") {
		t.Error("a draining edge passes")
	}
}
