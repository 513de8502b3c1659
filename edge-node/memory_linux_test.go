package edgenode

import (
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// requestEvents opens a stream, and reads only its first byte.
func requestEvents(t *testing.T, e *Edge, room string) net.Conn {
	t.Helper()
	nc, err := new(net.Dialer).DialContext(t.Context(), "tcp", e.listeners.web[0].address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(waitTimeout))
	fmt.Fprintf(nc, "GET /v1/rooms/%s/events HTTP/1.1\r\nHost: edge\r\n\r\n", room)
	if _, err := nc.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	return nc
}

func TestIdleEventStreamsHaveNoGoroutines(t *testing.T) {
	e := startEdge(t, startCore(t))
	before := runtime.NumGoroutine()
	for range 200 {
		requestEvents(t, e, "lobby")
	}
	await.True(t, "the streams are parked", func() bool { return runtime.NumGoroutine() < before+100 && e.Sessions() == 200 })
}

func TestEvictClosesLargestConsumer(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	for range 20 {
		requestEvents(t, e, "quiet")
	}
	slow := requestEvents(t, e, "busy")
	for range 300 {
		core.Append("busy", strings.Repeat("x", 2000))
	}
	await.True(t, "the slow reader's socket fills", func() bool {
		_, queued := e.listeners.options.Meter.Measure(100)
		return queued > 16<<10
	})
	if n := e.sessions.Evict(1); n != 1 {
		t.Errorf("closed %d connections to free one byte", n)
	}
	if rest, err := io.ReadAll(slow); !strings.Contains(string(rest), `"code":4003`) {
		t.Errorf("the slow reader got no close code: %v", err)
	}
	if n := e.sessions.Evict(1 << 30); n != 2 {
		t.Errorf("closed %d of 20 idle connections at once, want 2", n)
	}
}
