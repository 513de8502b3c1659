package sse

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A conn sits between a session and the socket of one reader. The session uses it as its transport.Conn, and the
// socket as its transport.Handler. Events that all readers of the room share pass through unchanged. Frames for
// this reader alone, such as the reply to join, are converted by the stream.
type conn struct {
	socket  transport.Conn
	session transport.Handler // set before the first command
	running sync.WaitGroup    // tracks the goroutine of runCommands

	mu         sync.Mutex // guards the fields below; taken after the session's lock
	stream     stream
	keepAlive  *time.Timer
	commanding bool // runCommands is running
}

// open starts a session on socket. It returns nil if the edge has rejected it.
func open(socket transport.Conn, accept transport.Accept, s stream, token string) transport.Handler {
	c := &conn{socket: socket, stream: s}
	session := accept(c)
	if session == nil {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.session = session
	c.keepAlive = time.AfterFunc(keepAlive, c.sendComment)
	c.stream.send(&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: token, Client: "events"}}})
	c.flush()
	return c
}

// Info implements transport.Conn.
func (c *conn) Info() transport.Info { return c.socket.Info() }

// Send implements transport.Conn.
func (c *conn) Send(encoded []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.stream.ended:
		return net.ErrClosed
	case c.stream.out != nil: // the socket has not accepted the previous text yet
		return transport.ErrBusy
	}

	// If there are only shared events and the HTTP header is already out, nothing has to be converted or copied.
	if _, frame, _ := transport.CutEvents(encoded); frame == nil && c.stream.begun() {
		return c.sendShared(encoded)
	}

	c.stream.deliver(encoded)
	c.flush()
	return nil
}

// sendShared sends text that other readers may get too.
func (c *conn) sendShared(text []byte) error {
	if c.stream.chunked && len(text) > 0 {
		return transport.SendChunk(c.socket, text)
	}
	return c.socket.Send(text)
}

// CloseWith implements transport.Conn.
func (c *conn) CloseWith(encoded []byte, code protocol.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stream.deliver(encoded)
	c.close(code)
}

// Hold implements transport.Conn. The client sends nothing that could be delayed.
func (c *conn) Hold(time.Duration) {}

// Held implements transport.Holder.
func (c *conn) Held() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.socket.(transport.Holder).Held() + cap(c.stream.out)
}

// OnFrame implements transport.Handler. It is never called.
func (c *conn) OnFrame([]byte) {}

// OnWritable implements transport.Handler.
func (c *conn) OnWritable() {
	c.mu.Lock()
	c.flush()
	c.mu.Unlock()
	c.session.OnWritable()
}

// OnClose implements transport.Handler.
func (c *conn) OnClose(err error) {
	c.mu.Lock()
	c.stream.ended = true
	c.keepAlive.Stop()
	c.mu.Unlock()

	c.running.Wait()
	if cause, ok := errors.AsType[*protocol.Error](err); !ok || cause.Code == 0 {
		err = nil // a reader has no other way to leave than to drop the connection
	}
	c.session.OnClose(err)
}

// flush passes the stream's text to the socket, and then its commands to the session. So a
// heartbeat is acknowledged only if the socket accepts bytes. The caller holds mu.
func (c *conn) flush() {
	s := &c.stream
	if s.ended {
		c.close(0)
		return
	}

	if s.out != nil && c.socket.Send(s.out) != nil {
		return // OnWritable or OnClose follows
	}
	s.out = nil

	if len(s.commands) > 0 && !c.commanding {
		c.commanding = true
		// The session holds its lock while it calls Send, so it must get the commands from another goroutine.
		c.running.Go(c.runCommands)
	}
}

// close sends the remaining text and closes the socket. The caller holds mu.
func (c *conn) close(code protocol.Code) {
	if c.stream.chunked && c.stream.begun() {
		c.stream.out = transport.AppendChunk(c.stream.out, nil) // an empty chunk ends the body
	}
	c.socket.CloseWith(c.stream.out, code)
	c.stream.out = nil
	c.stream.ended = true
}

func (c *conn) runCommands() {
	for f := c.nextCommand(); f != nil; f = c.nextCommand() {
		c.session.OnFrame(bytes.TrimSpace(protocol.AppendClient(nil, protocol.JSON, f)))
	}
}

// nextCommand returns nil if runCommands must end.
func (c *conn) nextCommand() (f *wire.ClientFrame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.stream
	if s.ended || len(s.commands) == 0 {
		s.commands, c.commanding = nil, false
		return nil
	}
	f, s.commands = s.commands[0], s.commands[1:]
	return f
}

// sendComment writes a line that readers ignore, so that proxies do not close the connection as idle.
func (c *conn) sendComment() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stream.ended {
		return
	}
	if c.stream.begun() && c.stream.out == nil {
		_ = c.sendShared(comment) // a busy connection is not silent
	}
	c.keepAlive.Reset(keepAlive)
}
