// Package api is the HTTP API for applications' servers: they publish, read history, list
// members and moderate without a connection of their own. It translates between HTTP and
// package rooms, which decides who may do what.
package api

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/activity"
	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/edge-node/sharedport"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/export"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/peer/httpserver"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/token"
)

// Limits of the API.
const (
	maxBody     = 1 << 20   // bytes of a request
	maxMessages = 1000      // per request; a message to several rooms counts once for each
	maxRooms    = 500       // rooms whose heads are requested at once
	maxHeader   = 256 << 10 // bytes, with a query of maxRooms names, each of them encoded
)

// Verifier turns a token into claims. An error is a *protocol.Error with a close code.
type Verifier interface {
	VerifyRequest(ctx context.Context, token string) (*auth.Claims, error)
}

// API serves /v1/.
type API struct {
	// Set by New, never changed.
	backend  rooms.Backend
	revoked  *auth.Revocations
	verifier Verifier
	mux      *http.ServeMux
	document []byte
	overload *overload.Manager
	meter    *activity.Meter
	requests *prometheus.CounterVec

	serving   overload.Shares // bytes of the requests being served
	downloads export.Downloads
	draining  atomic.Bool
}

// New makes the API.
func New(backend rooms.Backend, verifier Verifier, revoked *auth.Revocations, health Health, m *overload.Manager, meter *activity.Meter, reg prometheus.Registerer) (*API, error) {
	a := &API{
		backend: backend, revoked: revoked, verifier: verifier, mux: http.NewServeMux(), overload: m, meter: meter,
		serving: overload.Shares{Limit: maxRequestBytes},
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_edge_api_requests_total", Help: "Server API requests, by operation and HTTP status.",
		}, []string{"operation", "status"}),
	}
	if err := reg.Register(a.requests); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}

	routes := a.table()
	for _, r := range routes {
		a.mux.HandleFunc(r.Pattern, func(w http.ResponseWriter, req *http.Request) { a.serve(w, req, &r) })
	}
	var err error
	if a.document, err = describe(routes); err != nil {
		return nil, fmt.Errorf("describe the API: %w", err)
	}

	health.registerForBackEnds(a.mux)
	a.mux.HandleFunc("GET /v1/openapi.json", a.serveDocument)
	a.mux.HandleFunc("/", a.serveUnknown)
	return a, nil
}

// NewServer makes the server for the API's own listener. Unlike the server for clients, it
// accepts bodies, and keeps connections for callers that publish now and then. Package sharedport
// applies the same limits.
func NewServer(a *API) *http.Server {
	// The callers' faults are counted, not logged.
	return httpserver.New(a, httpserver.Options{
		OnlyHTTP1:         true,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       15 * time.Second,
		WriteTimeout:      45 * time.Second, // core responds, or the publish times out, long before
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    maxHeader,
	})
}

// Drain makes every later response end its connection. So pools keep no connection that would break when the edge
// stops, and a load balancer chooses again for each request.
func (a *API) Drain() { a.draining.Store(true) }

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	rest.ServeAndDrain(w, r, a.dispatch)
}

// dispatch passes a request to its operation.
func (a *API) dispatch(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")

	// The mux cleans paths. It would redirect DELETE /v1/rooms/a/members/.. to /v1/rooms/a, which deletes the room.
	if r.Method == http.MethodDelete && strings.Contains(r.URL.EscapedPath()+"/", "/../") {
		refusalOf(protocol.Errorf(protocol.BadArgument, `the path has the segment ".."; percent-encode the names in it`)).write(w)
		return
	}
	a.mux.ServeHTTP(w, r)
}

// serve carries out one operation.
func (a *API) serve(w http.ResponseWriter, r *http.Request, operation *route) {
	status := http.StatusOK
	out, err := a.call(w, r, operation)
	if a.draining.Load() {
		w.Header().Set("Connection", "close")
	}

	if err != nil {
		status = asRefusal(err).write(w)
	} else if download, ok := out.(rest.Download); ok {
		defer download.Send(w, r) // after it is counted, because it may abort the request
	} else {
		rest.WriteJSON(w, status, out)
	}
	a.requests.WithLabelValues(operation.Pattern, fmt.Sprint(status)).Inc()
}

type claimsKey struct{}

// claimsOf returns the claims of the caller.
func claimsOf(ctx context.Context) *auth.Claims {
	claims, _ := ctx.Value(claimsKey{}).(*auth.Claims)
	return claims
}

func (a *API) call(w http.ResponseWriter, r *http.Request, operation *route) (any, error) {
	claims, err := a.authenticate(r)
	if err != nil {
		return nil, err
	}
	sharedport.Authenticated(w, r, claims.Service)

	if err := a.authorise(claims, r, operation); err != nil {
		return nil, err
	}

	done, rejection := a.awaitSlot(r, claims, operation)
	if rejection != nil {
		return nil, rejection
	}
	defer done()

	r.Body = http.MaxBytesReader(w, r.Body, maxBody)
	return operation.Serve(context.WithValue(r.Context(), claimsKey{}, claims), r)
}

// authenticate verifies the token of a request. It accepts no tokens in URLs, because proxies
// write URLs into logs.
func (a *API) authenticate(r *http.Request) (*auth.Claims, error) {
	scheme, raw, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") || raw == "" {
		return nil, protocol.Errorf(protocol.TokenInvalid, "the request has no token in the header Authorization")
	}

	claims, err := a.verifier.VerifyRequest(r.Context(), strings.TrimSpace(raw))
	if err != nil {
		peer, _ := netip.ParseAddrPort(r.RemoteAddr) // if that fails, all such callers count as one
		a.meter.TokenRefused(net.TCPAddrFromAddrPort(peer), sharedport.FromBackEnds(r), err)
		return nil, auth.Reply(err)
	}
	if err := a.revoked.Check(claims); err != nil {
		return nil, auth.Reply(err)
	}

	a.meter.RequestAuthenticated(activity.PersonOf(claims))
	return claims, nil
}

// authorise refuses callers whose token lacks the operation's verb. An operation without a verb is refused to all.
// Publishes, and operations without a room in their path, pass here: package rooms checks each message or room later.
func (a *API) authorise(claims *auth.Claims, r *http.Request, operation *route) error {
	room := r.PathValue("room")
	switch {
	case operation.verb == "":
		return protocol.Errorf(protocol.Forbidden, "nobody may call this operation")
	case operation.verb == token.Publish || room == "":
		return nil
	case operation.orJoin && a.backend.MayTry(claims, rights.ReadSettings, room) == nil: // the verb join is enough to try it
		return nil
	}
	if err := a.backend.MayTry(claims, actionOfVerb[operation.verb], room); err != nil {
		return err
	}
	return nil
}

func (a *API) serveUnknown(w http.ResponseWriter, r *http.Request) {
	asRefusal(rest.Unknown(w, r, a.mux, "/")).write(w)
}

func (a *API) serveDocument(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(a.document) // the caller may have disconnected
}
