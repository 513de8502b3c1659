package client

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// headStart is how long a connection attempt runs before the next endpoint is tried in
	// parallel. Otherwise each endpoint of a hung edge or a failed region would cost handshakeTimeout.
	headStart = 1500 * time.Millisecond
	// maxAttempts bounds concurrent attempts, so that clients do not multiply the load on slow edges.
	maxAttempts = 3
	// tokenTimeout bounds a call of Config.Token. Calls never overlap, so a refresh that hangs would block all later connections.
	tokenTimeout = 15 * time.Second
)

// An attempt is the result of connecting to one endpoint.
type attempt struct {
	endpoint string
	conn     *connection
	err      error
}

// connectAny connects to endpoint. If that takes longer than headStart, it also tries the following endpoints,
// with at most limit attempts at a time. It returns the first attempt that an edge has accepted or refused,
// or else the last one that failed.
//
// A round is one pass through all known endpoints. The argument roundOver says that endpoint is the last of its
// round, so no other is tried. The second result says the same about the last endpoint that was tried.
func (c *Client) connectAny(endpoint string, roundOver bool, limit int, resume string) (last attempt, over bool) {
	ctx, cancel := context.WithCancel(c.ctx)
	results := make(chan attempt)
	running := 0
	defer func() {
		// Cancel the attempts that are still running, and close any that succeed anyway.
		cancel()
		c.wg.Go(func() {
			for range running {
				if late := <-results; late.err == nil {
					late.conn.socket.Close()
				}
			}
		})
	}()

	headStartTimer := time.NewTimer(headStart)
	defer headStartTimer.Stop()
	var started atomic.Int32
	start := func(endpoint string) {
		// The timer restarts once the token is available: a slow token is no reason to try another edge.
		headStartTimer.Stop()
		running++
		started.Add(1)
		c.wg.Go(func() {
			conn, err := c.connect(ctx, endpoint, connectOptions{
				resume:  resume,
				onToken: func() { headStartTimer.Reset(headStart) },
				isAlone: func() bool { return started.Load() == 1 },
			})
			results <- attempt{endpoint, conn, err}
		})
	}

	start(endpoint)
	for {
		select {
		case <-headStartTimer.C:
		case last = <-results:
			running--
			edgeResponded := last.err == nil || errors.As(last.err, new(*closedError))
			if isEdgeWithoutCore(last.err) {
				// A slower edge may still accept the client. This attempt is not replaced, in case all edges are
				// disconnected from core.
				edgeResponded = false
				limit--
				c.mu.Lock()
				c.search.refused(time.Now(), c.cfg.Rand)
				c.mu.Unlock()
			}
			if running == 0 || edgeResponded {
				return last, roundOver
			}
		}

		if !roundOver && running < limit {
			c.mu.Lock()
			endpoint, roundOver = c.routes.next()
			c.mu.Unlock()
			start(endpoint)
		}
	}
}

// connectOptions describe a probe connection, which has only probeSilence, or an ordinary one, which has the rest.
type connectOptions struct {
	probeSilence time.Duration // the silence to test

	resume  string
	onToken func()      // called once the token is available
	isAlone func() bool // reports whether no other attempt competes with this one
}

// connect dials endpoint and sends the connect command.
func (c *Client) connect(ctx context.Context, endpoint string, o connectOptions) (*connection, error) {
	token, err := c.connectToken(ctx, o)
	if err != nil {
		return nil, err
	}
	if o.onToken != nil {
		o.onToken()
	}

	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	socket, err := c.cfg.Dialer.Dial(ctx, endpoint)
	if err != nil {
		return nil, err // it names the endpoint already
	}
	conn := &connection{
		socket:    socket,
		codec:     newCodec(endpoint, c.cfg.JSON),
		endpoint:  endpoint,
		wakeWrite: make(chan struct{}, 1),
		done:      make(chan struct{}),
		responses: map[uint64]response{},
		lastID:    1, // the id of the connect command
	}

	// Reads and writes take no context, so only closing the connection can interrupt the handshake.
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	err = c.handshake(conn, token, o)
	interrupted := !stop()
	if interrupted && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		socket.Close()
		return nil, fmt.Errorf("connect to %s: %w", endpoint, err)
	}
	return conn, nil
}

// connectToken returns the token for a new connection.
func (c *Client) connectToken(ctx context.Context, o connectOptions) (string, error) {
	var unused string
	if o.probeSilence == 0 {
		c.mu.Lock()
		unused = c.unusedToken
		c.unusedToken = ""
		c.mu.Unlock()
	}

	if unused != "" {
		return unused, nil
	}
	return c.token(ctx)
}

// token gets a token from the application.
func (c *Client) token(ctx context.Context) (string, error) {
	c.tokenMu.Lock()
	defer c.tokenMu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	token, err := c.cfg.Token(ctx)
	if err != nil {
		return "", fmt.Errorf("get a token: %w", err)
	}

	if len(token) > protocol.MaxToken || !utf8.ValidString(token) {
		return "", &closedError{Err: protocol.Errorf(protocol.TokenInvalid, "a token must be UTF-8 and at most %d bytes; Config.Token returned %d bytes", protocol.MaxToken, len(token))}
	}
	return token, nil
}

// handshake sends the connect command and reads frames until it is answered.
func (c *Client) handshake(conn *connection, token string, o connectOptions) error {
	probe := o.probeSilence

	c.mu.Lock()
	network := c.network
	heartbeatHello := c.helloLocked(time.Now())
	ifWithoutCore := protocol.AcceptIfCutOff
	if c.current != nil && probe == 0 {
		ifWithoutCore = protocol.RefuseIfCutOff
	}

	// Joins directly behind connect save a round trip. An attempt that competes with another attempt or with a
	// connection waits instead: it may not be needed, and the positions may still advance.
	if probe == 0 && c.current == nil && o.isAlone() {
		for _, r := range c.rooms {
			r.sendJoinOnLocked(conn)
		}
	}
	joins := conn.takeOutLocked(nil)
	c.mu.Unlock()

	conn.sentBackground = heartbeatHello.GetBackground()
	if probe > 0 {
		heartbeatHello = &wire.HeartbeatHello{TrialMs: toMS(probe)}
	}
	hello := conn.codec.append(nil, &wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{
		Token: token, Client: c.cfg.Client, Network: network, Resume: o.resume, Version: 1, Heartbeat: heartbeatHello, IfCutOff: ifWithoutCore,
	}}})
	if err := conn.socket.WriteFrames(append(hello, joins...)); err != nil {
		return err
	}

	for {
		raw, err := conn.socket.ReadFrame()
		if err != nil {
			return err
		}
		f, err := conn.codec.decode(raw)
		if err != nil {
			return err
		}
		switch body := f.GetBody().(type) {
		case *wire.ServerFrame_Connected:
			conn.accept(body.Connected)
			return nil
		case *wire.ServerFrame_Error:
			return &closedError{Err: protocol.FromWire(body.Error)}
		case *wire.ServerFrame_Close:
			return closedBy(body.Close)
		case *wire.ServerFrame_Reconnect:
			return &closedError{hint: body.Reconnect, Err: &protocol.Error{
				Code: protocol.CloseDraining, Message: body.Reconnect.GetReason(),
			}}
		}
	}
}

// accept stores the server's response to the connect command.
func (conn *connection) accept(m *wire.Connected) {
	now := time.Now()
	limits := m.GetLimits()
	heartbeat := m.GetHeartbeat()
	conn.features = m.GetFeatures()
	conn.info = Info{
		Session:  m.GetSession(),
		User:     m.GetUser(),
		Name:     m.GetName(),
		Region:   m.GetRegion(),
		Edge:     m.GetEdge(),
		Endpoint: conn.endpoint,
		Limits: Limits{
			FrameBytes:   int(limits.GetFrameBytes()),
			MessageBytes: int(limits.GetMessageBytes()),
			Rooms:        int(limits.GetRooms()),
			Outstanding:  int(limits.GetOutstanding()),
			History:      int(limits.GetHistory()),
			KeyWindow:    milliseconds(limits.GetKeyWindowMs()),
		},
		Heartbeat:        milliseconds(heartbeat.GetIntervalMs()),
		HeartbeatTimeout: milliseconds(heartbeat.GetTimeoutMs()),
	}
	if conn.info.Limits.Outstanding <= 0 {
		conn.info.Limits.Outstanding = defaultOutstanding
	}

	if m.GetTimeMs() != 0 {
		conn.skew = now.Sub(time.UnixMilli(m.GetTimeMs()))
	}
	if m.GetExpiresMs() != 0 {
		conn.info.Expires = time.UnixMilli(m.GetExpiresMs()).Add(conn.skew)
	}

	conn.interval = conn.info.Heartbeat
	conn.lastReceived = now
	conn.since = now
	conn.policy = heartbeat
	conn.others = m.GetEndpoints()
	conn.info.resume = m.GetResume()
}

// closedError means that the server closed or refused a connection and gave a reason.
type closedError struct {
	Err  *protocol.Error
	hint *wire.Reconnect
}

func closedBy(m *wire.Close) *closedError {
	return &closedError{hint: m.GetReconnect(), Err: &protocol.Error{Code: protocol.Code(m.GetCode()), Message: m.GetMessage()}}
}

func (e *closedError) Error() string { return "refused: " + e.Err.Error() }
func (e *closedError) Unwrap() error { return e.Err }
