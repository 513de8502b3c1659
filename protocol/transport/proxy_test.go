package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Go reads the proxy variables only once in a process. So the client runs in a separate
// process, which uses this test's binary.
const visitorOf = "BARRAGE_TEST_VISITOR_OF" // the URL that the client connects to

// beVisitor connects and sends one frame.
func beVisitor(url string) int {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	c, err := Dial(ctx, url, DialOptions{TLS: &tls.Config{InsecureSkipVerify: true}}) // the certificate is from the test that started this process
	if err == nil {
		err = c.WriteFrames(ping(Proto, 7))
	}
	if err == nil {
		err = c.Close()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// Some networks allow outgoing connections only through a proxy.
func TestWebSocketGoesThroughTheProxyOfTheEnvironment(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for scheme, variable := range map[string]string{"ws": "HTTP_PROXY", "wss": "HTTPS_PROXY"} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, scheme+"/proto", Options{}, nil)
			requested := make(chan string, 8)
			proxy := httptest.NewServer(connectTo(r.address(), requested))
			t.Cleanup(proxy.Close)

			visitor := exec.CommandContext(t.Context(), os.Args[0])
			visitor.Env = []string{visitorOf + "=" + scheme + "://edge.example:8443", variable + "=" + proxy.URL}
			if out, err := visitor.CombinedOutput(); err != nil {
				t.Fatalf("the client: %v: %s", err, out)
			}
			if got := wait(t, "a request to the proxy", requested); got != "CONNECT edge.example:8443" {
				t.Errorf("the proxy was asked for %q", got)
			}
			expectFrame(t, wait(t, "a session", r.sessions), 7)
		})
	}
}

// connectTo is a proxy that connects every request to address.
func connectTo(address string, requested chan<- string) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		requested <- r.Method + " " + r.Host
		out, err := new(net.Dialer).DialContext(r.Context(), "tcp", address)
		if err != nil {
			http.Error(rw, err.Error(), http.StatusBadGateway)
			return
		}
		defer func() { _ = out.Close() }()
		in, buffered, err := http.NewResponseController(rw).Hijack()
		if err != nil {
			return
		}
		defer func() { _ = in.Close() }()
		_, _ = io.WriteString(in, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			_, _ = io.Copy(out, buffered)
			_ = out.(*net.TCPConn).CloseWrite()
		}()
		_, _ = io.Copy(in, out)
	})
}
