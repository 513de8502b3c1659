package edgenode

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/transport"
)

// A narrowConn is busy until its one write has been read.
type narrowConn chan string

func (narrowConn) Info() transport.Info {
	return transport.Info{Transport: "ws", Format: transport.WSText, Remote: &net.TCPAddr{IP: net.IPv6loopback}}
}

func (narrowConn) Hold(time.Duration)              {}
func (narrowConn) CloseWith([]byte, protocol.Code) {}

func (c narrowConn) Send(b []byte) error {
	select {
	case c <- string(b):
		return nil
	default:
		return transport.ErrBusy
	}
}

func TestRoomsShareASlowConnection(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.Tails.Workers = 1 })
	conn := make(narrowConn, 1)
	session := e.sessions.Accept(conn)
	defer session.OnClose(nil)
	read := func() string {
		await.True(t, "the edge writes", func() bool { return len(conn) > 0 })
		time.Sleep(time.Millisecond) // each room finds the connection busy
		defer session.OnWritable()
		return <-conn
	}
	readUntil := func(want string) {
		for text := ""; !strings.Contains(text, want); text = read() {
			if strings.Contains(text, "the end") {
				t.Fatalf("%s has waited for the whole backlog of the busy room", want)
			}
		}
	}
	for _, command := range []string{`"connect":{}`, `"join":{"room":"busy"}`, `"join":{"room":"quiet"}`} {
		session.OnFrame([]byte(`{"id":1,` + command + `}`))
		readUntil(`"id":1`)
	}
	for range 400 {
		core.Append("busy", strings.Repeat("x", 2000))
	}
	core.Append("busy", "the end")
	readUntil(`"seq":100,`)
	core.Append("quiet", "hello")
	readUntil("hello")
}
