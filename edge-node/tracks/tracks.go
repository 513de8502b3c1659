// Package tracks serves the comments of recorded videos over HTTP, on the port for clients: as JSON, as Bilibili's XML,
// and as DPlayer's API. It translates and caches. Package rooms decides who may read and write, and core chooses the
// comments.
package tracks

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/api"
	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/limit"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/edge-node/session"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
)

// Paths on the port for clients.
const (
	Prefix      = "/v1/tracks/"
	DPlayerPath = Prefix + "dplayer/v3/" // the only one that takes a body
)

// Options are the parts of the edge that a Server uses.
type Options struct {
	Rooms       rooms.Backend
	Verifier    session.Verifier
	Revoked     *auth.Revocations
	AuthTimeout time.Duration
	Transport   transport.Options // for the allowed origins and the address of a client
	Overload    *overload.Manager
	CacheBytes  int
	// ReadRate and ReadBurst limit the reads from core that one address or user causes.
	ReadRate, ReadBurst int
	Registry            prometheus.Registerer
}

// A Server responds to the requests below Prefix.
type Server struct {
	// Set by New, never changed.
	o             Options
	originAllowed func(*http.Request) bool
	cache         *cache
	mux           *http.ServeMux
	met           *metrics
}

// New returns a Server. It has no goroutines.
func New(o Options) (*Server, error) {
	s := &Server{o: o, originAllowed: o.Transport.OriginCheck(), mux: http.NewServeMux(), met: newMetrics()}
	s.cache = newCache(o.Rooms.ReadTrack, o.CacheBytes, limit.NewTable(float64(o.ReadRate), o.ReadBurst, maxCallers), s.met)
	if err := s.met.register(o.Registry); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}

	for pattern, f := range map[string]*format{
		"{room}/comments": commentsJSON, "{room}/counts": countsJSON, "{room}/comments.xml": commentsXML, "dplayer/v3/{$}": commentsDPlayer,
	} {
		s.route("GET "+Prefix+pattern, f.name, f.refuse, func(w http.ResponseWriter, r *http.Request) *protocol.Error { return s.read(w, r, f) })
	}
	s.route("GET "+Prefix+"{room}/own", "own", refuseJSON, s.readOwn)
	s.route("POST "+DPlayerPath+"{$}", "dplayer_send", refuseDPlayer, s.sendDPlayer)
	s.route("/", "unknown", refuseJSON, unknown)
	s.mux.HandleFunc("OPTIONS /", preflight)
	return s, nil
}

// requestCost estimates the CPU time of a request.
const requestCost = 100 * time.Microsecond

var errOverloaded = &protocol.Error{Code: protocol.Overloaded, Message: "this edge is overloaded", RetryAfter: 1000}

// route adds a handler that returns its refusal. name is the route's label in metrics.
func (s *Server) route(pattern, name string, refuse func(http.ResponseWriter, *protocol.Error), serve func(http.ResponseWriter, *http.Request) *protocol.Error) {
	served := s.met.requests.WithLabelValues(name, "ok")
	s.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		err := errOverloaded
		if s.o.Overload.AdmitRequest(r.Context(), overload.Arrival, requestCost) {
			err = serve(w, r)
		}
		if err == nil {
			served.Inc()
			return
		}
		s.met.requests.WithLabelValues(name, err.Code.Name()).Inc()
		refuse(w, err)
	})
}

// ServeHTTP implements http.Handler. Every page may read every response, so a CDN needs one copy for all origins.
// Browsers send no cookies then. The allowed origins apply where a token is needed: see authenticate.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Access-Control-Expose-Headers", "ETag, Retry-After")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	s.mux.ServeHTTP(w, r)
}

// Sweep evicts the responses that nobody requests, and the callers that no limit restricts.
func (s *Server) Sweep(now time.Time) { s.cache.sweep(now) }

// ShrinkCache drops the least recently used responses, down to an eighth of Options.CacheBytes. Without
// the popular ones, every viewer would cause a read from core.
func (s *Server) ShrinkCache() { s.cache.shrink(s.cache.maxBytes / 8) }

// read responds to a request for comments or counts. The policy is checked for each request, before the cache.
func (s *Server) read(w http.ResponseWriter, r *http.Request, f *format) *protocol.Error {
	q, token, err := parseQuery(r, f)
	if err != nil {
		return err
	}
	public, err := s.o.Rooms.Track(q.room)
	if err != nil {
		return err
	}

	caller := func() string { return addressKey(s.o.Transport.ClientOf(r)) }
	if !public {
		claims, err := s.authenticate(r, token, "this track is not public, so reading it needs a token")
		if err != nil {
			return err
		}
		if err := s.o.Rooms.MayReadTrack(r.Context(), claims, q.room); err != nil {
			return err
		}
		caller = func() string { return "user " + claims.User }
	}

	resp, err := s.cache.get(r.Context(), q, caller)
	if err != nil {
		return err
	}
	resp.send(w, r, f.contentType, public)
	return nil
}

// readOwn responds with the comments of the token's user. Nobody shares such a response, so it is not cached.
func (s *Server) readOwn(w http.ResponseWriter, r *http.Request) *protocol.Error {
	q, token, err := parseQuery(r, commentsJSON)
	if err != nil {
		return err
	}
	if _, err := s.o.Rooms.Track(q.room); err != nil {
		return err
	}
	claims, err := s.authenticate(r, token, "reading your own comments needs a token")
	if err != nil {
		return err
	}

	page, err := s.o.Rooms.ReadOwnComments(r.Context(), claims, q.request())
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", typeJSON)
	_, _ = w.Write(encodeComments(q, page)) // an error means that the client has disconnected
	return nil
}

// addressKey returns the key of an address in the limits. As for connections, loopback has no limit, because
// all clients of a local proxy have that address.
func addressKey(addr net.Addr) string {
	if tcp, ok := addr.(*net.TCPAddr); ok && tcp.IP.IsLoopback() {
		return ""
	}
	return limit.AddressKey(addr)
}

// authenticate checks an origin and a token as a connection does. missing is the message for a request without a token.
func (s *Server) authenticate(r *http.Request, token, missing string) (*auth.Claims, *protocol.Error) {
	if token == "" {
		return nil, protocol.Errorf(protocol.TokenInvalid, "%s", missing)
	}
	if r.Header.Get("Origin") != "" && !s.originAllowed(r) { // a GET from the edge's own origin has none
		return nil, protocol.Errorf(protocol.Forbidden, "pages of this origin may not use a token; the operator can add it to listen.origins")
	}

	ctx, cancel := context.WithTimeout(r.Context(), s.o.AuthTimeout)
	defer cancel()
	claims, err := s.o.Verifier.Verify(ctx, token)
	if err != nil {
		return nil, auth.Reply(err)
	}
	if err := s.o.Revoked.Check(claims); err != nil {
		return nil, auth.Reply(err)
	}
	return claims, nil
}

func preflight(w http.ResponseWriter, _ *http.Request) {
	h := w.Header()
	h.Set("Access-Control-Allow-Methods", "GET, POST")
	h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, If-None-Match, Cache-Control, X-Requested-With, Traceparent, Tracestate")
	h.Set("Access-Control-Max-Age", "600")
	w.WriteHeader(http.StatusNoContent)
}

func unknown(w http.ResponseWriter, r *http.Request) *protocol.Error {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD, OPTIONS")
		return protocol.Errorf(protocol.Unsupported, "this path does not support %.20s", r.Method)
	}
	if strings.HasSuffix(r.URL.Path, "v3/") {
		return protocol.Errorf(protocol.NotFound, "there is nothing at this path; DPlayer's danmaku.api must end with %sdplayer/", Prefix)
	}
	return protocol.Errorf(protocol.NotFound, "there is nothing at this path")
}

const useRoutes = "use GET " + Prefix + "ROOM/comments, comments.xml, counts or own"

// hints replace those of the server API, which are about publishing.
var hints = map[protocol.Code]string{
	protocol.NotFound:     useRoutes,
	protocol.Unsupported:  useRoutes,
	protocol.BadArgument:  "correct what the message names; the same request will be refused again",
	protocol.TokenInvalid: "get a new token for a client, and send it as ?token= or as Authorization: Bearer TOKEN",
	protocol.Forbidden:    "a reader needs an allowed origin, and a token that allows history in this room",
	protocol.Banned:       "wait until the ban ends, or ask a moderator to lift it",
}

func refuseJSON(w http.ResponseWriter, err *protocol.Error) {
	hint := hints[err.Code]
	if err.Code.Temporary() {
		hint = "send the same request again after retry_after_ms"
	}
	api.Refuse(w, err, hint)
}
