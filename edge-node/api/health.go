package api

import (
	"io"
	"net/http"
)

// Health answers load balancers that check the port that they forward to. Its functions return why
// the edge should get no requests, or nil.
type Health struct {
	// Readable passes while clients can at least read. Many balancers stop all traffic if no edge passes, so
	// it must not fail on all edges when core loses its quorum.
	Readable func() error
	// Writable also fails while core does not accept this edge's messages.
	Writable func() error
	// Clients also fails while the region is drained.
	Clients func() error
}

// RegisterForClients adds the paths /readyz, /readyz/clients and / to a port for clients. An edge that cannot write
// passes /readyz there, because it sends its clients to better edges by itself.
func (h Health) RegisterForClients(mux *http.ServeMux) { h.register(mux, h.Readable) }

// registerForBackEnds adds the same paths to the server API. Only its balancer can send a back end to another edge.
func (h Health) registerForBackEnds(mux *http.ServeMux) { h.register(mux, h.Writable) }

func (h Health) register(mux *http.ServeMux, ready func() error) {
	mux.Handle("GET /readyz", serveCheck(ready))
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
