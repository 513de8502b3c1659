package transport

import (
	"bufio"
	"context"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"
)

// If a server stops reading, WriteFrames must not block for ever.
func TestWriteFramesGivesUp(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(*testing.T, net.Conn, net.Conn) *ClientConn{
		"stream":    func(_ *testing.T, nc, _ net.Conn) *ClientConn { return &ClientConn{nc: nc} },
		"WebSocket": webSocketOver,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				defer func() { _ = far.Close() }()
				c := connect(t, near, far)
				rescue := time.AfterFunc(10*writeTimeout, func() { _ = near.Close() })
				defer rescue.Stop()
				began := time.Now()
				err := c.WriteFrames(ping(Proto, 1))
				if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took != writeTimeout {
					t.Errorf("after %s: %v; want a timeout after %s", took, err, writeTimeout)
				}
				_ = near.Close()
			})
		})
	}
}

// webSocketOver does a WebSocket handshake between the two ends of a connection.
func webSocketOver(t *testing.T, near, far net.Conn) *ClientConn {
	t.Helper()
	go func() {
		r, err := http.ReadRequest(bufio.NewReader(far))
		if err != nil {
			t.Error(err)
			return
		}
		sum := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11")) // RFC 6455, section 1.3
		_, _ = io.WriteString(far, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
			"Sec-WebSocket-Accept: "+base64.StdEncoding.EncodeToString(sum[:])+"\r\n\r\n")
	}()
	d := websocket.Dialer{NetDialContext: func(context.Context, string, string) (net.Conn, error) { return near, nil }}
	ws, _, err := d.DialContext(t.Context(), "ws://edge.example/v1/ws", nil) //nolint:bodyclose // the response has no body
	if err != nil {
		t.Fatal(err)
	}
	return &ClientConn{nc: ws.NetConn(), ws: ws}
}

// An edge's name may have several addresses, and some may be unreachable: the machine is
// down, or the network supports only the other address family.
func TestOverUDPEveryAddressOfANameIsTried(t *testing.T) {
	t.Parallel()
	r := newRig(t, "quic", Options{}, nil)
	_, port, err := net.SplitHostPort(r.address())
	if err != nil {
		t.Fatal(err)
	}
	var requested []string
	resolve := func(_ context.Context, _, host string) ([]netip.Addr, error) {
		requested = append(requested, host)
		return []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3"), netip.MustParseAddr("::ffff:127.0.0.1")}, nil
	}
	config := clientTLS(r.opts, ALPN)
	config.ServerName = "127.0.0.1" // the name in the certificate
	conn, err := dialUDP(t.Context(), resolve, "edge.example:"+port, config)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.CloseWithError(0, "") }()
	if at := conn.RemoteAddr().String(); at != "127.0.0.1:"+port || !slices.Equal(requested, []string{"edge.example"}) {
		t.Errorf("connected to %s after resolving %q", at, requested)
	}
}

func TestOverUDPNamesAreLookedUpWithinTheCallersTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		silent := func(ctx context.Context, _, _ string) ([]netip.Addr, error) {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(time.Minute):
				return nil, errors.New("no answer")
			}
		}
		began := time.Now()
		_, err := dialUDP(ctx, silent, "edge.example:443", clientTLS(DialOptions{}, ALPN))
		if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took != time.Second {
			t.Errorf("after %s: %v; want the end of the caller's second", took, err)
		}
	})
}

func TestAddressesOfBothFamiliesAreTriedByTurns(t *testing.T) {
	t.Parallel()
	for given, want := range map[string]string{
		"":          "",
		"192.0.2.1": "192.0.2.1",
		"2001:db8::1 2001:db8::2 2001:db8::3 192.0.2.1 192.0.2.2": "2001:db8::1 192.0.2.1 2001:db8::2 192.0.2.2 2001:db8::3",
		"192.0.2.1 ::ffff:192.0.2.2 2001:db8::1":                  "192.0.2.1 2001:db8::1 ::ffff:192.0.2.2",
	} {
		var ips []netip.Addr
		for _, s := range strings.Fields(given) {
			ips = append(ips, netip.MustParseAddr(s))
		}
		if got := fmt.Sprint(interleaveFamilies(ips)); got != "["+want+"]" {
			t.Errorf("%s: tried as %s, want %s", given, got, want)
		}
	}
}

func TestWebTransportDialEndsWithItsContext(t *testing.T) {
	// The server reports the foreign origin before it responds. It stalls there, and the client gives up.
	ctx, cancel := context.WithCancel(t.Context())
	stall := func(string) {
		cancel()
		<-t.Context().Done()
	}
	r := newRig(t, "wt", Options{Refused: stall}, nil)
	r.opts.Header = http.Header{"Origin": {"https://elsewhere.example"}}

	failed := make(chan error, 1)
	go func() {
		_, err := Dial(ctx, r.url, r.opts)
		failed <- err
	}()

	if err := wait(t, "the end of Dial", failed); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}
