package transport

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"sync"
	"syscall"
	"time"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/sys/unix"
)

// The shortcut upgrades a connection to WebSocket directly in Accept, without net/http's server, if its whole
// handshake has already arrived and is valid. All other connections are passed on to the HTTP server unread.

const (
	// maxShortcut bounds a handshake that takes the shortcut, in bytes. Browsers send
	// about 600, plus their cookies.
	maxShortcut = 4 << 10
	// requestWait is how long the kernel keeps a new connection back while its request
	// has not arrived, in seconds. It is the smallest possible value.
	requestWait = 1
)

func (w *WebSocket) shortcut(ln net.Listener) net.Listener {
	tcp, ok := ln.(syscall.Conn)
	if !ok {
		return ln
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // without the option, fewer connections take the shortcut
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT, requestWait)
		})
	}
	return shortcutListener{ln, w}
}

type shortcutListener struct {
	net.Listener
	ws *WebSocket
}

// Accept returns the next connection that needs the HTTP server.
func (l shortcutListener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if !l.upgrade(nc) {
			return nc, nil
		}
	}
}

// upgrade responds to a valid handshake that has arrived whole. If it returns false, it has
// neither read nor written. It never waits: a new socket has space for the response.
func (l shortcutListener) upgrade(nc net.Conn) bool {
	begin := time.Now()
	h := hijackers.Get().(*hijacker)
	defer hijackers.Put(h)
	h.nc = nc
	h.taken = false

	r := h.peek()
	if r == nil || !l.ws.origins.allow(r, withPort) || !offersSubprotocol(r) {
		return false
	}
	if check := l.ws.set.opts.CheckHost; check != nil && check(r.Host) != nil {
		return false
	}

	upgrader := l.ws.upgrader
	upgrader.Error = func(http.ResponseWriter, *http.Request, int, error) {} // ServeHTTP will respond
	upgrader.HandshakeTimeout = 0
	limitUnacked(socketOf(nc))
	r.RemoteAddr = nc.RemoteAddr().String()
	l.ws.upgrade(upgrader, h, r, begin)
	return h.taken // if the response could not be written, Upgrade has closed the connection
}

var hijackers = sync.Pool{New: func() any {
	return &hijacker{rw: bufio.NewReadWriter(bufio.NewReaderSize(nil, maxShortcut), bufio.NewWriter(io.Discard))}
}}

// A hijacker is an http.ResponseWriter that supports only Hijack.
type hijacker struct {
	nc    net.Conn
	rw    *bufio.ReadWriter
	taken bool // the request was read from nc
	size  int  // of the request
	buf   [maxShortcut]byte
}

// peek returns the request that waits in the socket, and leaves it there. It returns nil
// unless NewHTTPServer would accept the request, it is for WebSocketPath, and nothing
// follows it.
func (h *hijacker) peek() *http.Request {
	raw := rawConn(h.nc)
	if raw == nil {
		return nil
	}

	var err error
	controlErr := raw.Control(func(fd uintptr) { h.size, _, err = unix.Recvfrom(int(fd), h.buf[:], unix.MSG_PEEK) })
	if controlErr != nil || err != nil {
		return nil
	}

	b := h.buf[:h.size]
	if !bytes.HasPrefix(b, []byte("GET "+WebSocketPath)) || !bytes.HasSuffix(b, []byte("\r\n\r\n")) {
		return nil
	}

	h.rw.Reader.Reset(bytes.NewReader(b))
	r, err := http.ReadRequest(h.rw.Reader)
	if err != nil || h.rw.Reader.Buffered() > 0 || r.URL.Path != WebSocketPath || r.Proto != "HTTP/1.1" ||
		hasBody(r) || r.Host == "" || !httpguts.ValidHostHeader(r.Host) {
		return nil
	}

	for name := range r.Header { // ReadRequest has checked the values
		if !httpguts.ValidHeaderFieldName(name) || name == "Expect" {
			return nil
		}
	}
	return r
}

func (h *hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	h.taken = true
	if _, err := io.ReadFull(h.nc, h.buf[:h.size]); err != nil {
		_ = h.nc.Close()
		return nil, nil, err
	}
	return h.nc, h.rw, nil
}

func (*hijacker) Header() http.Header       { return http.Header{} }
func (*hijacker) Write([]byte) (int, error) { return 0, http.ErrNotSupported }
func (*hijacker) WriteHeader(int)           {}
