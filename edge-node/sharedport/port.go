// Package sharedport lets one HTTP server serve both clients and the server API, as in "barrage serve". Callers of the
// API get the API's limits, and everybody else keeps the tighter ones of clients. It does not route requests, and
// verifies no tokens. See docs/adr/0087-back-ends-are-recognised-on-the-public-port.md.
package sharedport

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/barrage-im/barrage/edge-node/handshake"
	"github.com/barrage-im/barrage/protocol/transport"
)

const (
	// unidentifiedBytes is set aside for a connection whose caller is not known yet: twice what it needs with TLS.
	unidentifiedBytes = 128 << 10
	// maxLargeHeaders bounds the requests that exceed the clients' header limit before their token can be checked. It
	// applies once to the addresses of back ends, and once to all others.
	maxLargeHeaders = 8
)

// Options configure a Port.
type Options struct {
	// BackEnds is an earlier result of Port.BackEnds.
	BackEnds []string
	// MaxBytes bounds the memory of the connections that a full edge accepts only to see whether they are a back end's.
	MaxBytes int64
	// Full reports whether the edge would reject a new client.
	Full func() bool
	// TurnsAway reports whether a client's new TLS connection must be closed without a response.
	TurnsAway func() bool
}

// A Port tells back ends from clients, on any number of listeners of one server.
type Port struct {
	opts     Options
	backEnds *addresses

	// Set by Configure. Only the limits of the two servers are read.
	server, api *http.Server

	unidentified   atomic.Int64
	unused         *semaphore.Weighted // connections that have outlasted the clients' timeout without a request
	largeOfBackEnd *semaphore.Weighted
	largeOfOthers  *semaphore.Weighted
}

// New returns a Port. Call Configure before anything is served.
func New(o Options) *Port {
	return &Port{
		opts:           o,
		backEnds:       newAddresses(o.BackEnds, time.Now()),
		unused:         semaphore.NewWeighted(handshake.MaxUnused),
		largeOfBackEnd: semaphore.NewWeighted(maxLargeHeaders),
		largeOfOthers:  semaphore.NewWeighted(maxLargeHeaders),
	}
}

// BackEnds returns the addresses from which back ends have called, in sorted order.
func (p *Port) BackEnds() []string { return p.backEnds.list() }

// HasPriority implements handshake.SharedPort.
func (p *Port) HasPriority(peer net.Addr) bool { return p.backEnds.takeCredit(peer, time.Now()) }

// CanIdentify implements handshake.SharedPort.
func (p *Port) CanIdentify() bool { return p.unidentified.Load()*unidentifiedBytes < p.opts.MaxBytes }

type connKey struct{}

// Configure prepares a server that transport.CountRefused has been called for. It must serve only results of Listener,
// with handlers from ForClients and ForAPI. api has the limits of the server API.
func (p *Port) Configure(server, api *http.Server) {
	p.server = server
	p.api = api
	server.MaxHeaderBytes = api.MaxHeaderBytes // conn.Read and ForClients enforce the lower limit

	previousContext := server.ConnContext
	server.ConnContext = func(ctx context.Context, nc net.Conn) context.Context {
		return context.WithValue(previousContext(ctx, nc), connKey{}, connOf(nc))
	}

	previousState := server.ConnState
	server.ConnState = func(nc net.Conn, state http.ConnState) {
		connOf(nc).enter(state)
		previousState(nc, state)
	}
}

// ForClients wraps the handler of the clients' routes.
func (p *Port) ForClients(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(connKey{}).(*conn)

		// The handshake was completed only because it might have been a back end's.
		if !c.identified && r.TLS != nil && p.opts.TurnsAway() {
			transport.CountServed(r) // it is counted as shed instead
			panic(http.ErrAbortHandler)
		}
		c.identify()

		if c.headerBytes > transport.MaxHeader {
			w.Header().Set("Connection", "close")
			http.Error(w, "the headers of this request are too large", http.StatusRequestHeaderFieldsTooLarge)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// ForAPI wraps the handler of the server API, which must call Authenticated.
func (p *Port) ForAPI(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		transport.CountServed(r)

		// Otherwise a request without a token would be a way to keep a connection to a full edge.
		if c := r.Context().Value(connKey{}).(*conn); !c.identified && p.opts.Full() {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// Authenticated gives the API's limits to a request whose token is valid, and to its connection. service says that the
// token is a back end's. It does nothing on other ports.
func Authenticated(w http.ResponseWriter, r *http.Request, service bool) {
	c, shared := r.Context().Value(connKey{}).(*conn)
	if !shared {
		return
	}

	_ = c.SetWriteDeadline(time.Now().Add(c.port.api.WriteTimeout))
	c.authenticated = true

	if service && !c.service {
		c.service = true
		c.identify()
		c.releaseLargeHeader()
		c.port.backEnds.add(c.RemoteAddr(), time.Now())
		w.Header().Del("Connection")
	}
}

// FromBackEnds reports whether a request has come to the server API's own port, or from an address that back ends have used.
func FromBackEnds(r *http.Request) bool {
	c, shared := r.Context().Value(connKey{}).(*conn)
	return !shared || c.port.backEnds.has(c.RemoteAddr())
}

// Listener returns ln for the server. It belongs above TLS, if there is any.
func (p *Port) Listener(ln net.Listener) net.Listener { return listener{ln, p} }

type listener struct {
	net.Listener
	port *Port
}

func (l listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	c := &conn{Conn: nc, port: l.port}
	if secure, ok := nc.(*tls.Conn); ok {
		return tlsConn{c, secure}, nil
	}
	return c, nil
}
