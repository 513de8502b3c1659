package handshake

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// pipeListener is a listener without a network.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}
func (l pipeListener) Close() error { close(l); return nil }
func (pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }

func TestAwaitRequestTimeouts(t *testing.T) {
	const header, idle = 5 * time.Second, 2 * time.Minute
	send := func(text string) func(*http.Server, net.Conn) {
		return func(_ *http.Server, client net.Conn) { _, _ = io.WriteString(client, text) }
	}
	for name, c := range map[string]struct {
		tls         bool
		others      int // unused connections that came before
		afterMinute func(*http.Server, net.Conn)
		closedAfter time.Duration
	}{
		"no request":         {closedAfter: idle},
		"no TLS handshake":   {tls: true, closedAfter: header},
		"incomplete headers": {afterMinute: send("GET / HTTP/1.1\r\n"), closedAfter: time.Minute + header},
		"late request":       {afterMinute: send("GET / HTTP/1.1\r\nHost: edge\r\n\r\n"), closedAfter: time.Minute + idle},
		"at the limit":       {others: MaxUnused - 1, closedAfter: idle},
		"beyond the limit":   {others: MaxUnused, closedAfter: header},
		"shutdown":           {afterMinute: func(s *http.Server, _ net.Conn) { _ = s.Close() }, closedAfter: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := &http.Server{Handler: http.NotFoundHandler(), ReadHeaderTimeout: header, IdleTimeout: idle}
				defer server.Close()
				ln := make(pipeListener)
				go func() { _ = server.Serve(AwaitRequest(ln, server)) }()
				for range c.others {
					_, conn := net.Pipe()
					ln <- conn
				}
				synctest.Wait()
				client, conn := net.Pipe()
				if c.tls {
					conn = tls.Server(conn, new(tls.Config))
				}
				ln <- conn
				start := time.Now()
				if c.afterMinute != nil {
					time.AfterFunc(time.Minute, func() { c.afterMinute(server, client) })
				}
				_, _ = io.Copy(io.Discard, client)
				if got := time.Since(start); got != c.closedAfter {
					t.Errorf("closed after %v, want %v", got, c.closedAfter)
				}
			})
		})
	}
}
