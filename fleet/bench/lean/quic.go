package lean

import (
	"bytes"
	"context"
	"io"
	"net/url"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
)

// A quicStream is a connection over QUIC or WebTransport, as a stream of frames with
// their lengths.
type quicStream struct {
	*transport.ClientConn
	unread bytes.Buffer
}

func (d Dialer) dialQUIC(ctx context.Context, target *url.URL) (io.ReadWriteCloser, error) {
	c, err := transport.Dial(ctx, target.String(), transport.DialOptions{TLS: d.TLS})
	if err != nil {
		return nil, err
	}
	return &quicStream{ClientConn: c}, nil
}

func (q *quicStream) Read(b []byte) (int, error) {
	if q.unread.Len() == 0 {
		frame, err := q.ReadFrame()
		if err != nil {
			return 0, err
		}
		q.unread.Write(protocol.AppendFrame(q.unread.AvailableBuffer(), frame))
	}
	return q.unread.Read(b)
}

func (q *quicStream) Write(frames []byte) (int, error) {
	if err := q.WriteFrames(frames); err != nil {
		return 0, err
	}
	return len(frames), nil
}
