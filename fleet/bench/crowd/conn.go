// Package crowd generates the loads that overload a server: floods of publishes, large audiences,
// slow readers, and waves of arrivals and resumes. Probes measure what other users notice
// meanwhile. Clients use WebSocket over TLS on loopback, and parse as little as possible.
//
// The package starts no servers, and leaves the verdict to its caller.
package crowd

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/fleet/bench/lean"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
)

// The timeouts and delays of the JavaScript SDK, from protocol/js/src/times.ts.
const (
	defaultTimeout      = 30 * time.Second
	connectTimeout      = 5 * time.Second
	connectTimeoutStep  = 500 * time.Millisecond
	minReconnectBackoff = 100 * time.Millisecond
	maxReconnectBackoff = 30 * time.Second
	minJoinBackoff      = 200 * time.Millisecond
)

// A Server is the target of a load.
type Server struct {
	// Pacer starts new attempts only when the generator has CPU time left. Otherwise they would make
	// those under way time out, which does not happen to clients on their own machines. It may be nil.
	Pacer *overload.Manager

	Address string
	Dialect *Dialect
	TLS     *tls.Config
	Token   func(user string) (string, error)
}

// users counts the clients, so that each gets a different user name.
var users atomic.Int64

// A conn is a client's connection. One goroutine reads it, and any may write.
type conn struct {
	dialect *Dialect
	user    string
	socket  *socket
	tls     *tls.Conn
	release func() bool // detaches the connection from its context

	skim    bool   // compressed batches are not decompressed
	buffer  []byte // incomplete WebSocket frames
	partial []byte // an incomplete line of a stream
}

// A closeError is the last frame of a server.
type closeError struct {
	frame string
	wait  time.Duration // before the next attempt; 0: the client decides
}

func (e *closeError) Error() string { return "closed by the server: " + e.frame }

// dial makes one attempt to connect, after a number of failed ones. The connection ends with ctx.
func (s Server) dial(ctx context.Context, v View, failures int) (*conn, error) {
	if err := s.Pacer.Admit(ctx, overload.Arrival, time.Millisecond); err != nil {
		return nil, err
	}

	c := &conn{dialect: s.Dialect, user: "fan" + strconv.FormatInt(users.Add(1), 10)}
	// The timeout grows with each failure, up to twice its initial value.
	attemptCtx, cancel := context.WithTimeout(ctx, connectTimeout+min(time.Duration(failures)*connectTimeoutStep, connectTimeout))
	defer cancel()
	nc, err := newDialer(v.ReadRate > 0).DialContext(attemptCtx, "tcp", s.Address)
	if err != nil {
		return nil, err
	}

	c.socket = &socket{Conn: nc}
	c.tls = tls.Client(c.socket, s.TLS)

	// A timeout interrupts the handshake by closing the socket. cancelAbort returns false if that has happened.
	abort := func() { nc.Close() }
	cancelAbort := context.AfterFunc(attemptCtx, abort)
	err = c.handshake(attemptCtx, s, v)
	if !cancelAbort() {
		err = attemptCtx.Err()
	}
	if err != nil {
		abort()
		return nil, fmt.Errorf("connect: %w", err)
	}

	c.release = context.AfterFunc(ctx, abort)
	return c, nil
}

func (c *conn) handshake(ctx context.Context, s Server, v View) error {
	if err := c.tls.HandshakeContext(ctx); err != nil {
		return err
	}
	token, err := s.Token(c.user)
	if err != nil {
		return err
	}

	if v.SSE {
		_, err := fmt.Fprintf(c.tls, "GET /v1/rooms/%s/events HTTP/1.1\r\nHost: %s\r\nAccept-Encoding: gzip\r\nAuthorization: Bearer %s\r\n\r\n", v.Room, s.Address, token)
		return err
	}

	d := c.dialect
	c.buffer, err = lean.Upgrade(c.tls, &url.URL{Host: s.Address, Path: d.path}, d.subprotocol, d.compress)
	if err != nil {
		return err
	}
	return c.call(ctx, d.connect(token), func(kind, []byte) {})
}

// backOff waits before the next attempt to connect, as the SDK does.
func backOff(ctx context.Context, failures int, cause error) {
	wait := rand.N(min(minReconnectBackoff<<min(failures, 16), maxReconnectBackoff))
	if closed, ok := errors.AsType[*closeError](cause); ok && closed.wait > 0 {
		wait = closed.wait
	}
	_ = ledger.Wait(ctx, wait) // the caller checks ctx
}

// connect dials until it succeeds or ctx ends.
func (s Server) connect(ctx context.Context) (*conn, error) {
	for failures := 0; ; failures++ {
		c, err := s.dial(ctx, View{}, failures)
		if err == nil {
			return c, nil
		}
		backOff(ctx, failures, err)
		if ctx.Err() != nil {
			return nil, err
		}
	}
}

func (c *conn) close() {
	c.release()
	c.socket.Close()
}

func (c *conn) write(frames []byte) error {
	_, err := c.tls.Write(frames)
	return err
}

func (c *conn) send(payload string) error {
	return c.write(lean.AppendFrame(nil, c.dialect.op, []byte(payload)))
}

// call sends a request and reads until it has succeeded. It retries after temporary errors.
func (c *conn) call(ctx context.Context, request string, handle func(kind, []byte)) error {
	for failures := 0; ; failures++ {
		var answered bool
		var rejection []byte
		err := errors.Join(c.tls.SetReadDeadline(time.Now().Add(defaultTimeout)), c.send(request))
		for err == nil && !answered {
			err = c.read(func(k kind, line []byte) {
				answered = answered || k == accepted || k == rejected
				if k == rejected {
					rejection = bytes.Clone(line)
				}
				handle(k, line)
			})
		}
		if err != nil || rejection == nil {
			return errors.Join(err, c.tls.SetReadDeadline(time.Time{}))
		}

		if !bytes.Contains(rejection, []byte(`"temporary":true`)) {
			return fmt.Errorf("rejected: %s", rejection)
		}
		wait := milliseconds(rejection, "retry_after_ms")
		if wait == 0 {
			wait = rand.N(min(minJoinBackoff<<min(failures, 16), maxReconnectBackoff))
		}
		if err := ledger.Wait(ctx, wait); err != nil {
			return err
		}
	}
}

// serve reads until the connection ends.
func (c *conn) serve(handle func(kind, []byte)) error {
	for {
		if err := c.read(handle); err != nil {
			return err
		}
	}
}

// read reads once, answers pings, and passes all other lines to handle.
func (c *conn) read(handle func(kind, []byte)) error {
	c.buffer = slices.Grow(c.buffer, 2048)
	n, readErr := c.tls.Read(c.buffer[len(c.buffer):cap(c.buffer)])
	c.buffer = c.buffer[:len(c.buffer)+n]

	split := lean.Messages
	if c.skim {
		split = lean.Skim
	}
	used, err := split(c.buffer, c.write, func(payload []byte) error { return c.handleLines(payload, handle) })
	if used > 0 {
		c.buffer = append(c.buffer[:0], c.buffer[used:]...)
	}
	return errors.Join(err, readErr)
}

// handleLines processes the lines of one WebSocket message.
func (c *conn) handleLines(payload []byte, handle func(kind, []byte)) error {
	// A nil payload is a compressed message that lean.Skim did not decompress. Only batches of messages are
	// compressed, so it counts as a delivery.
	if payload == nil {
		handle(delivery, nil)
	}

	if len(c.partial) > 0 {
		payload = append(c.partial, payload...)
		c.partial = nil
	}

	for line := range bytes.Lines(payload) {
		if c.dialect.stream && line[len(line)-1] != '\n' {
			c.partial = bytes.Clone(line)
			break
		}

		switch k := c.dialect.classify(line); k {
		case ping:
			if err := c.send(c.dialect.pong); err != nil {
				return err
			}
		case closing:
			minWait := milliseconds(line, "wait_min_ms")
			maxWait := milliseconds(line, "wait_max_ms")
			return &closeError{frame: string(bytes.TrimSpace(line)), wait: minWait + rand.N(max(maxWait-minWait, 1))}
		default:
			handle(k, line)
		}
	}
	return nil
}

// A socket is a TCP connection that can read slowly.
type socket struct {
	net.Conn
	rate   int // bytes per second; 0: no limit
	left   int // bytes that may be read before refill
	refill time.Time
}

func (s *socket) Read(p []byte) (int, error) {
	if s.rate == 0 {
		return s.Conn.Read(p)
	}

	if s.left == 0 {
		time.Sleep(time.Until(s.refill))
		s.left = s.rate
		s.refill = time.Now().Add(time.Second)
	}

	n, err := s.Conn.Read(p[:min(len(p), s.left)])
	s.left -= n
	return n, err
}
