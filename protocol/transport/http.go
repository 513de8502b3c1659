package transport

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/httpserver"
)

// MaxHeader bounds a request's headers, in bytes. That is enough for the cookies of a
// shared domain, and small enough to limit an attack.
const MaxHeader = 16 << 10

// An HTTPConn wraps a connection for as long as it speaks HTTP.
type HTTPConn interface {
	// Hijacked returns the connection on which a WebSocket or an event stream continues.
	Hijacked() net.Conn
}

// NewHTTPServer makes a server for a listener that clients can reach. It accepts only
// HTTP/1 requests without a body, and bounds headers and times. HTTP/2 is off because
// WebSocket over extended CONNECT would allow many connections behind one limit. Bodies
// are refused because a proxy and this server could disagree on where the next request
// begins. The panic of a handler is logged to slog.Default.
func NewHTTPServer(handler http.Handler) *http.Server { return NewHTTPServerWithPost(handler) }

// NewHTTPServerWithPost is NewHTTPServer, but a POST to one of postPaths may have a body. Its connection ends with the
// response, so there is no next request. The handler must bound the body.
func NewHTTPServerWithPost(handler http.Handler, postPaths ...string) *http.Server {
	// Faults of unknown clients are counted, not logged.
	return httpserver.New(withoutBody(handler, postPaths), httpserver.Options{
		OnlyHTTP1:         true,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       15 * time.Second, // the WebSocket handshake removes it
		WriteTimeout:      15 * time.Second,
		IdleTimeout:       30 * time.Second,
		MaxHeaderBytes:    MaxHeader - 4096, // net/http adds 4096
	})
}

// withoutBody responds to requests with a body, or with contradictory lengths, with 400 and
// closes the connection. It lets a POST to one of postPaths pass.
func withoutBody(next http.Handler, postPaths []string) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if hasBody(r) {
			rw.Header().Set("Connection", "close")
			if r.Method != http.MethodPost || !slices.Contains(postPaths, r.URL.Path) {
				http.Error(rw, "requests to this server must not have a body; the server API has its own port: see listen.api", http.StatusBadRequest)
				return
			}
		}
		CountServed(r)
		next.ServeHTTP(rw, r)
	})
}

// CountServed tells CountRefused about a good request. A handler in front of that of NewHTTPServer must call it for
// the requests that it serves itself.
func CountServed(r *http.Request) {
	if seen, ok := r.Context().Value(requestSeenKey{}).(*atomic.Bool); ok {
		seen.Store(true)
	}
}

func hasBody(r *http.Request) bool { return r.ContentLength != 0 || len(r.TransferEncoding) > 0 }

// requestSeenKey is the context key of a flag that is set once the connection has sent a valid
// request.
type requestSeenKey struct{}

// CountRefused calls refused with "request" for each connection to a server of
// NewHTTPServer that ended without one good request: a TLS handshake that
// failed, headers that were too large, not HTTP, or never complete. Call it
// before the server serves. It also sets the kernel's limits for the queues and the unacknowledged data of each connection.
func CountRefused(s *http.Server, refused func(reason string)) {
	var open sync.Map // net.Conn → *atomic.Bool, until the connection is closed or hijacked
	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		seen := new(atomic.Bool)
		open.Store(c, seen)
		if tcp := tcpOf(c); tcp != nil {
			limitUnacked(tcp) // the response to a request may go on for hours
			limitQueues(rawConn(tcp))
		}
		return context.WithValue(ctx, requestSeenKey{}, seen)
	}
	s.ConnState = func(c net.Conn, state http.ConnState) {
		if state != http.StateClosed && state != http.StateHijacked {
			return
		}
		if seen, ok := open.LoadAndDelete(c); ok && !seen.(*atomic.Bool).Load() {
			refused("request")
		}
	}
}
