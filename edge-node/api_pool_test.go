package edgenode

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A pool may open a connection long before it uses it. If the edge closed it sooner than other idle
// connections, a publish that is sent at that moment would fail.
func TestAPIKeepsUnusedConnection(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, scheme := range []string{"http", "https"} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			b, dial := startAPIWithScheme(t, scheme)
			unused, slow := dial(), dial()
			fmt.Fprint(slow, "POST /v1/rooms/lobby/messages HTTP/1.1\r\n")
			if _, err := io.ReadAll(slow); err != nil {
				t.Fatalf("a connection with incomplete headers was not closed: %v", err)
			}
			b.publishOn(unused)
		})
	}
}

func TestDrainServesNewAPIConnection(t *testing.T) {
	b, dial := startAPIWithScheme(t, "https")
	conn := dial() // accepted, because its handshake is complete
	b.edge.listeners.beginDrain(false)
	b.publishOn(conn)
}

func TestAPIExplainsMissingTLS(t *testing.T) {
	b, _ := startAPIWithScheme(t, "https")
	res, err := httpGet(t, b.edge.listeners.api.Addr().String(), "/healthz")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if text, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusBadRequest || !strings.Contains(string(text), "HTTPS") {
		t.Errorf("status %d, %q; want 400 with a hint at HTTPS", res.StatusCode, text)
	}
}

func (b *backend) publishOn(conn net.Conn) {
	b.t.Helper()
	const body = `{"text":"hello"}`
	fmt.Fprintf(conn, "POST /v1/rooms/lobby/messages HTTP/1.1\r\nHost: edge\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s", b.token, len(body), body)
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		b.t.Fatalf("publish: %v", err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		b.t.Errorf("status %d, want 200", res.StatusCode)
	}
}

func startAPIWithScheme(t *testing.T, scheme string) (b *backend, dial func() net.Conn) {
	cert, key, _ := certs.WriteSelfSigned(t, t.TempDir())
	b, _ = startAPI(t, startCore(t), func(c *Config) {
		c.Listen.HTTPS, c.Listen.Cert, c.Listen.Key, c.Listen.APIPlain = "127.0.0.1:0", cert, key, scheme == "http"
	})
	connect := new(net.Dialer).DialContext
	if scheme == "https" {
		connect = (&tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}).DialContext
	}
	return b, func() net.Conn {
		conn, err := connect(t.Context(), "tcp", b.edge.listeners.api.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		return conn
	}
}
