package client

import (
	"context"
	"crypto/tls"

	"github.com/barrage-im/barrage/protocol/transport"
)

// Conn is the client's side of one connection. One goroutine calls ReadFrame and another
// one WriteFrames. Close may be called by any goroutine at any time, and ends both.
type Conn interface {
	// ReadFrame returns one frame without its length or newline, valid until
	// the next call.
	ReadFrame() ([]byte, error)
	// WriteFrames writes one or more frames in the format of protocol.AppendClient.
	WriteFrames(frames []byte) error
	Close() error
}

// Dialer opens a connection to an endpoint.
type Dialer interface {
	Dial(ctx context.Context, endpoint string) (Conn, error)
}

// network is the default Dialer, which uses package transport.
type network struct {
	tls  *tls.Config
	json bool
}

func (n network) Dial(ctx context.Context, endpoint string) (Conn, error) {
	o := transport.DialOptions{TLS: n.tls, Encoding: newCodec(endpoint, n.json).enc}
	conn, err := transport.Dial(ctx, endpoint, o)
	if err != nil {
		return nil, err
	}
	return conn, nil
}
