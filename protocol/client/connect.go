package client

import (
	"context"
	"errors"
	"fmt"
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
)

// An attempt is the result of connecting to one endpoint.
type attempt struct {
	endpoint string
	conn     *connection
	err      error
}

// connectAny connects to endpoint. While no attempt has a response, it adds the following endpoints of
// this round, up to limit at a time. It returns the first attempt that an edge has accepted or refused,
// or else the last one, and whether the round is over.
func (c *Client) connectAny(endpoint string, round bool, limit int, resume string) (last attempt, over bool) {
	ctx, cancel := context.WithCancel(c.ctx)
	results, running := make(chan attempt), 0
	defer func() {
		cancel()
		c.wg.Go(func() {
			for range running {
				if late := <-results; late.err == nil {
					late.conn.conn.Close()
				}
			}
		})
	}()
	next := time.NewTimer(headStart)
	defer next.Stop()
	start := func(endpoint string) {
		next.Stop() // a slow token is no reason to try another edge
		running++
		c.wg.Go(func() {
			l, err := c.connect(ctx, endpoint, resume, 0, func() { next.Reset(headStart) })
			results <- attempt{endpoint, l, err}
		})
	}
	for start(endpoint); ; {
		select {
		case <-next.C:
		case last = <-results:
			running--
			if running == 0 || last.err == nil || errors.As(last.err, new(*closedError)) {
				return last, round
			}
		}
		if !round && running < limit {
			c.mu.Lock()
			endpoint, round = c.routes.next()
			c.mu.Unlock()
			start(endpoint)
		}
	}
}

// connect dials endpoint and sends the connect command. probe is the silence to test on a probe connection,
// or 0 for an ordinary one. dialling is called once the token is available.
func (c *Client) connect(ctx context.Context, endpoint, resume string, probe time.Duration, dialling func()) (*connection, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	token, err := c.token(ctx)
	if err != nil {
		return nil, err
	}
	dialling()
	conn, err := c.cfg.Dialer.Dial(ctx, endpoint)
	if err != nil {
		return nil, err // it names the endpoint already
	}
	l := &connection{
		conn: conn, codec: newCodec(endpoint, c.cfg.JSON), endpoint: endpoint,
		wakeWrite: make(chan struct{}, 1), done: make(chan struct{}), responses: map[uint64]response{}, lastID: 1,
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	err = c.handshake(l, token, resume, probe)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("connect to %s: %w", endpoint, err)
	}
	return l, nil
}

// token gets a token from the application.
func (c *Client) token(ctx context.Context) (string, error) {
	c.tokenMu.Lock()
	defer c.tokenMu.Unlock()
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
func (c *Client) handshake(l *connection, token, resume string, probe time.Duration) error {
	c.mu.Lock()
	network, idle := c.network, c.helloLocked(time.Now())
	c.mu.Unlock()
	l.sentBackground = idle.GetBackground()
	if probe > 0 {
		idle = &wire.HeartbeatHello{TrialMs: toMS(probe)}
	}
	hello := l.codec.append(nil, &wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{
		Token: token, Client: c.cfg.Client, Network: network, Resume: resume, Version: 1, Heartbeat: idle,
	}}})
	if err := l.conn.WriteFrames(hello); err != nil {
		return err
	}
	for {
		raw, err := l.conn.ReadFrame()
		if err != nil {
			return err
		}
		f, err := l.codec.decode(raw)
		if err != nil {
			return err
		}
		switch body := f.GetBody().(type) {
		case *wire.ServerFrame_Connected:
			l.accept(body.Connected)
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

func (l *connection) accept(m *wire.Connected) {
	now := time.Now()
	lim, hb := m.GetLimits(), m.GetHeartbeat()
	l.info = Info{
		Session: m.GetSession(), User: m.GetUser(), Name: m.GetName(), Region: m.GetRegion(), Edge: m.GetEdge(),
		Endpoint: l.endpoint,
		Limits: Limits{
			FrameBytes: int(lim.GetFrameBytes()), MessageBytes: int(lim.GetMessageBytes()), Rooms: int(lim.GetRooms()),
			Outstanding: int(lim.GetOutstanding()), History: int(lim.GetHistory()),
			KeyWindow: milliseconds(lim.GetKeyWindowMs()),
		},
		Heartbeat:        milliseconds(hb.GetIntervalMs()),
		HeartbeatTimeout: milliseconds(hb.GetTimeoutMs()),
	}
	if l.info.Limits.Outstanding <= 0 {
		l.info.Limits.Outstanding = defaultOutstanding
	}
	if m.GetTimeMs() != 0 {
		l.skew = now.Sub(time.UnixMilli(m.GetTimeMs()))
	}
	if m.GetExpiresMs() != 0 {
		l.info.Expires = time.UnixMilli(m.GetExpiresMs()).Add(l.skew)
	}
	l.interval, l.lastReceived, l.since, l.policy = l.info.Heartbeat, now, now, hb
	l.others = m.GetEndpoints()
	l.info.resume = m.GetResume()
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
