package transport

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/peer/proxy"
)

func behindProxy(t *testing.T, protocol bool) Options {
	t.Helper()
	p, err := proxy.New(proxy.Config{Trusted: []string{"127.0.0.1"}, Protocol: protocol}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return Options{Listen: p.Listen, Client: p.Client}
}

// wantDirect fails unless a new connection has this client, is parked, and writes without a goroutine.
func (r *rig) wantDirect(t *testing.T, client string) {
	t.Helper()
	_, s := r.parked(t)
	c := s.conn.(*conn)
	if c.Info().Remote.String() != client || c.Remote().String() != client {
		t.Errorf("limits see %s and heartbeats %s, want %s", c.Info().Remote, c.Remote(), client)
	}
	if c.raw == nil && c.secure == nil || tcpOf(c.nc) == nil {
		t.Error("the connection cannot use its socket directly")
	}
}

func TestConnectionsWithAProxyHeaderAreParked(t *testing.T) {
	everyParked(t, behindProxy(t, true), func(t *testing.T, r *rig) {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		back := dialTCP(t, r.address())
		write(t, back, []byte("PROXY TCP4 192.0.2.1 10.0.0.1 5 443\r\n"))
		go func() {
			if front, err := ln.Accept(); err == nil {
				defer front.Close()
				go func() { _, _ = io.Copy(back, front) }()
				_, _ = io.Copy(front, back)
			}
		}()
		r.url = strings.Replace(r.url, r.address(), ln.Addr().String(), 1)
		r.wantDirect(t, "192.0.2.1:5")
	})
}

func TestForwardedConnectionsAreParked(t *testing.T) {
	for _, name := range []string{"ws/proto", "wss/proto"} {
		r := newRig(t, name, behindProxy(t, false), nil)
		r.opts.Header = http.Header{"X-Forwarded-For": {"192.0.2.1:5"}}
		r.wantDirect(t, "192.0.2.1:5")
	}
}
