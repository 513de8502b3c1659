package edgenode

import (
	"net"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
)

// An eventConn is a transport.Conn whose images are written by an eventStream.
type eventConn struct {
	info transport.Info
	wake chan struct{} // capacity 1: there is something to write

	mu    sync.Mutex // guards the fields below
	image []byte     // accepted, and not written yet
	last  []byte     // written after it, when code is set
	code  protocol.Code
}

// Info implements transport.Conn.
func (c *eventConn) Info() transport.Info { return c.info }

// Send implements transport.Conn.
func (c *eventConn) Send(image []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.code != 0:
		return net.ErrClosed
	case c.image != nil:
		return transport.ErrBusy
	}
	c.image = image
	c.signal()
	return nil
}

// CloseWith implements transport.Conn.
func (c *eventConn) CloseWith(image []byte, code protocol.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.code == 0 {
		c.last, c.code = image, code
		c.signal()
	}
}

// Hold implements transport.Conn. The client sends nothing that could be delayed.
func (c *eventConn) Hold(time.Duration) {}

func (c *eventConn) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// waiting returns the pending output; code is set if the connection then ends.
func (c *eventConn) waiting() (image, last []byte, code protocol.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.image, c.last, c.code
}

// written lets the connection accept the next image.
func (c *eventConn) written() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.image = nil
}
