package transport

import (
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"
)

// Path and subprotocols of WebSocket connections.
const (
	WebSocketPath    = "/v1/ws"
	SubprotocolProto = "barrage.v1.proto"
	SubprotocolJSON  = "barrage.v1.json"
)

// WebSocket is an http.Handler that upgrades requests to connections. Serve it under
// WebSocketPath by a server from NewHTTPServer.
type WebSocket struct {
	set      *connSet
	accept   Accept
	origins  origins
	upgrader websocket.Upgrader
}

// NewWebSocket makes a handler whose connections are passed to accept. It panics if
// Options.Origins is invalid; call CheckOrigins first.
func NewWebSocket(o Options, accept Accept) *WebSocket {
	w := &WebSocket{set: newConnSet(o), accept: accept}
	w.origins = mustParseOrigins(w.set.opts)
	w.upgrader = websocket.Upgrader{
		HandshakeTimeout: w.set.opts.HandshakeTimeout,
		ReadBufferSize:   128, // gorilla's reader is not used after the handshake
		WriteBufferPool:  new(sync.Pool),
		Subprotocols:     []string{SubprotocolProto, SubprotocolJSON},
		CheckOrigin:      func(*http.Request) bool { return true }, // checked in ServeHTTP
		Error: func(rw http.ResponseWriter, r *http.Request, status int, reason error) {
			w.set.opts.Reject("handshake", r)
			http.Error(rw, reason.Error(), status)
		},
	}
	return w
}

// ServeHTTP does the handshake. The connection then continues on a new goroutine, so that
// the one of the HTTP server can end and release its memory.
func (w *WebSocket) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	begin := time.Now()
	if !w.origins.allow(r, withPort) {
		w.set.opts.Reject("origin", r)
		http.Error(rw, "this origin may not connect; the operator can add it to the allowed origins", http.StatusForbidden)
		return
	}

	rw.Header().Set("Sec-WebSocket-Version", "13") // for refusals: RFC 6455, section 4.4
	if websocket.IsWebSocketUpgrade(r) && !offersSubprotocol(r) {
		w.set.opts.Reject("subprotocol", r)
		http.Error(rw, "ask for the WebSocket subprotocol "+SubprotocolProto+" or "+SubprotocolJSON, http.StatusBadRequest)
		return
	}
	w.upgrade(w.upgrader, rw, r, begin)
}

// Listener returns ln with a shortcut, on Linux and without TLS: a valid handshake for
// WebSocketPath that arrives whole is answered inside Accept. The HTTP server, which would
// spend two goroutines and 10 KB on it, gets all other connections unread. Do not use it
// if handlers in front of w must see every request.
func (w *WebSocket) Listener(ln net.Listener) net.Listener { return w.shortcut(ln) }

// upgrade responds to the handshake and starts the connection. A bad request is passed to u.Error.
func (w *WebSocket) upgrade(u websocket.Upgrader, rw http.ResponseWriter, r *http.Request, begin time.Time) {
	u.EnableCompression = w.set.opts.Compress && agreeOnDeflate(r)
	ws, err := u.Upgrade(rw, r, nil)
	if err != nil {
		return
	}

	nc := ws.NetConn()
	info := Info{
		Transport: "ws",
		Format:    WSBinary,
		Deflate:   u.EnableCompression,
		Remote:    w.set.opts.ClientOf(r),
		Origin:    r.Header.Get("Origin"),
		Since:     begin,
	}
	info.KeepsAlive = sendsKeepAlives(r.UserAgent())
	if r.TLS != nil {
		info.Transport = "wss"
	}
	if ws.Subprotocol() == SubprotocolJSON {
		info.Format = WSText
	}

	w.set.start(nc, info, w.accept, nil)
}

// offersSubprotocol reports whether r names one of our subprotocols. It first joins several
// header lines into one (RFC 6455, section 11.3.4), because gorilla reads only the first.
func offersSubprotocol(r *http.Request) bool {
	if lines := r.Header.Values("Sec-WebSocket-Protocol"); len(lines) > 1 {
		r.Header.Set("Sec-WebSocket-Protocol", strings.Join(lines, ", "))
	}
	return slices.ContainsFunc(websocket.Subprotocols(r), func(p string) bool { return p == SubprotocolProto || p == SubprotocolJSON })
}

// Wait returns when every connection has ended.
func (w *WebSocket) Wait() { w.set.wait() }

// Close ends every connection, refuses new ones and waits for their goroutines.
func (w *WebSocket) Close() error {
	w.set.close()
	return nil
}
