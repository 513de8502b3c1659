package transport

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/quic-go/webtransport-go"
)

// closeGrace is how long a graceful close of a connection may take: one round trip on most
// networks.
const closeGrace = 250 * time.Millisecond

// quicCarrier carries the two streams on a QUIC connection of their own.
type quicCarrier struct{ *quic.Conn }

func (c quicCarrier) open() (sender, error) { return c.OpenUniStream() }

func (c quicCarrier) accept() (receiver, error) { return c.AcceptUniStream(c.Context()) }

// Close lets dialer.Race close the connections that were too slow.
func (c quicCarrier) Close() error { return c.CloseWithError(0, "") }

func (c quicCarrier) shut() { _ = c.Close() }

func (c quicCarrier) ended() <-chan struct{} { return c.Context().Done() }

// webCarrier carries the two streams in a WebTransport session.
type webCarrier struct {
	*webtransport.Session
	after func() // called when the session has ended, to close the connection below it
}

func (c webCarrier) open() (sender, error) { return c.OpenUniStream() }

func (c webCarrier) accept() (receiver, error) { return c.AcceptUniStream(c.Context()) }

func (c webCarrier) shut() {
	_ = c.CloseWithError(0, "")
	c.after()
}

func (c webCarrier) ended() <-chan struct{} { return c.Context().Done() }

// eofIfClosed returns io.EOF if the other side ended the connection without an error.
func eofIfClosed(err error) error {
	var conn *quic.ApplicationError
	var session *webtransport.SessionError
	switch {
	case errors.As(err, &conn) && conn.Remote && (conn.ErrorCode == 0 || conn.ErrorCode == quic.ApplicationErrorCode(http3.ErrCodeNoError)),
		errors.As(err, &session) && session.Remote && session.ErrorCode == 0,
		errors.Is(err, context.Canceled): // the connection ended before the other side had opened a stream
		return io.EOF
	}
	return err
}
