package sse

import (
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
)

// A conn is a transport.Conn whose bytes are written by a stream.
type conn struct {
	info transport.Info
	wake chan struct{} // capacity 1: there is something to write

	mu     sync.Mutex // guards the fields below
	frames []byte     // accepted, and not written yet
	last   []byte     // written after it, when code is set
	code   protocol.Code
}

// Info implements transport.Conn.
func (c *conn) Info() transport.Info { return c.info }

// Send implements transport.Conn.
func (c *conn) Send(frames []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.code != 0:
		return net.ErrClosed
	case c.frames != nil:
		return transport.ErrBusy
	}
	c.frames = frames
	c.signal()
	return nil
}

// CloseWith implements transport.Conn.
func (c *conn) CloseWith(frames []byte, code protocol.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.code == 0 {
		c.last, c.code = frames, code
		c.signal()
	}
}

// Hold implements transport.Conn. The client sends nothing that could be delayed.
func (c *conn) Hold(time.Duration) {}

func (c *conn) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// waiting returns the pending output; code is set if the connection then ends.
func (c *conn) waiting() (frames, last []byte, code protocol.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.frames, c.last, c.code
}

// written lets the connection accept more bytes.
func (c *conn) written() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frames = nil
}

// newConn returns the connection that a session sees.
func newConn(r *http.Request, client net.Addr) *conn {
	info := transport.Info{Transport: "events", Format: transport.Events, Remote: client, Origin: r.Header.Get("Origin"), Since: time.Now()}
	return &conn{info: info, wake: make(chan struct{}, 1)}
}
