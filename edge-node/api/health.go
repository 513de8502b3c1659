package api

import (
	"io"
	"net/http"
)

// Health answers load balancers that check the port that they forward to. Its functions return why
// the edge should get no requests, or nil.
type Health struct {
	Ready func() error
	// Clients also fails while the region is drained.
	Clients func() error
	// Readable is for the path /, which GKE checks. That balancer stops all traffic if no edge
	// passes, so this must not fail on all edges when core loses its quorum.
	Readable func() error
}

// Register adds the paths /readyz, /readyz/clients and /.
func (h Health) Register(mux *http.ServeMux) {
	mux.Handle("GET /readyz", serveCheck(h.Ready))
	mux.HandleFunc("GET /readyz/clients", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "*") // pages time it to find the nearest region
		if r.URL.Query().Has("last") {
			w.Header().Set("Connection", "close") // or each region would keep an idle connection for every new viewer
		}
		serveCheck(h.Clients)(w, r)
	})
	mux.Handle("GET /{$}", serveCheck(h.Readable))
}

// serveCheck leaves the reason to /readyz on the ops port, because the caller has no token.
func serveCheck(problem func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		if problem() != nil {
			http.Error(w, "not ready", http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, "ok\n") // the caller may have disconnected
	}
}
