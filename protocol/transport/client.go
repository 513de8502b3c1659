package transport

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/barrage-im/barrage/protocol"
)

// DialOptions configure Dial.
type DialOptions struct {
	TLS      *tls.Config // for encrypted URLs; nil uses the system's roots
	Encoding Encoding    // for WebSocket; byte streams always use Proto
	Header   http.Header // of the request for WebSocket or WebTransport, such as Origin
	Compress bool        // for WebSocket: let the server compress what it sends
}

// ClientConn is the client's side of a connection. One goroutine may call ReadFrame while
// any number of others call WriteFrames and Close.
type ClientConn struct {
	nc  net.Conn
	ws  *websocket.Conn // nil on a byte stream
	enc Encoding
	br  *bufio.Reader // byte stream only

	// Owned by the reader.
	buf      []byte // of the frame returned last, on a byte stream
	rest     []byte // of the message read last, on WebSocket
	closeErr error  // the error in the server's close frame

	mu sync.Mutex // held while writing
}

// Dial connects to an edge: tcp://host:port, tcps://host:port, quic://host:port, a
// ws:// or wss:// URL, whose path is WebSocketPath if it has none, or an https://
// URL for WebTransport, whose path is WebTransportPath if it has none. WebSocket goes
// through the proxy that the environment names, as http.ProxyFromEnvironment reads it.
func Dial(ctx context.Context, rawURL string, o DialOptions) (*ClientConn, error) {
	if err := CheckURL(rawURL); err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}
	u, err := url.Parse(rawURL)
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}
	return KindOf(rawURL).dial(ctx, u, o)
}

func dialStream(ctx context.Context, u *url.URL, o DialOptions) (*ClientConn, error) {
	var (
		nc  net.Conn
		err error
	)
	if u.Scheme == "tcp" {
		nc, err = new(net.Dialer).DialContext(ctx, "tcp", u.Host)
	} else {
		nc, err = (&tls.Dialer{Config: clientTLS(o, ALPN)}).DialContext(ctx, "tcp", u.Host)
	}
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", u.Redacted(), err)
	}
	return &ClientConn{nc: nc, br: bufio.NewReaderSize(nc, 4<<10)}, nil
}

// clientTLS returns the TLS configuration for an application protocol.
func clientTLS(o DialOptions, alpn string) *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if o.TLS != nil {
		config = o.TLS.Clone()
	}
	config.NextProtos = []string{alpn}
	return config
}

func dialWebSocket(ctx context.Context, u *url.URL, o DialOptions) (*ClientConn, error) {
	if u.Path == "" || u.Path == "/" {
		u.Path = WebSocketPath
	}

	d := websocket.Dialer{
		Proxy:             http.ProxyFromEnvironment,
		TLSClientConfig:   o.TLS,
		Subprotocols:      []string{SubprotocolProto},
		ReadBufferSize:    4 << 10,
		WriteBufferSize:   4 << 10,
		EnableCompression: o.Compress,
	}
	if o.Encoding == JSON {
		d.Subprotocols = []string{SubprotocolJSON}
	}

	ws, res, err := d.DialContext(ctx, u.String(), o.Header)
	if err != nil {
		return nil, dialError(u, res, err)
	}
	if ws.Subprotocol() != d.Subprotocols[0] {
		_ = ws.Close()
		return nil, fmt.Errorf("dial %s: the server does not speak %s", u.Redacted(), d.Subprotocols[0])
	}

	ws.SetReadLimit(maxServerMessage)
	ws.EnableWriteCompression(false)
	return &ClientConn{nc: ws.NetConn(), ws: ws, enc: o.Encoding}, nil
}

// dialError adds the server's response to the error of a refused upgrade.
func dialError(u *url.URL, res *http.Response, err error) error {
	if res == nil {
		return fmt.Errorf("dial %s: %w", u.Redacted(), err)
	}
	body, _ := io.ReadAll(io.LimitReader(res.Body, 256))
	_ = res.Body.Close()
	return fmt.Errorf("dial %s: %s: %s", u.Redacted(), res.Status, bytes.TrimSpace(body))
}

// Encoding is how frames are written on this connection.
func (c *ClientConn) Encoding() Encoding { return c.enc }

// Remote is the server's address.
func (c *ClientConn) Remote() net.Addr { return c.nc.RemoteAddr() }

// SetReadDeadline bounds ReadFrame. Once it has passed, the connection cannot be used any
// more.
func (c *ClientConn) SetReadDeadline(t time.Time) error { return c.nc.SetReadDeadline(t) }

// ReadFrame returns the next frame, without length or newline, valid until the next call.
// If the server closed the connection with a code, the error is a *protocol.Error.
func (c *ClientConn) ReadFrame() ([]byte, error) {
	frame, err := c.next()
	if err != nil {
		return nil, c.closeCause(err)
	}
	if c.isClose(frame) {
		if f, err := protocol.DecodeServer(c.enc, frame); err == nil && f.GetClose() != nil {
			c.closeErr = &protocol.Error{Code: protocol.Code(f.GetClose().Code), Message: f.GetClose().Message}
		}
	}
	return frame, nil
}

// closeCause returns the error from the server's close frame if there was one, and err
// otherwise.
func (c *ClientConn) closeCause(err error) error {
	var status *websocket.CloseError
	switch {
	case c.closeErr != nil:
		return c.closeErr
	case errors.As(err, &status) && status.Code >= 4000:
		return &protocol.Error{Code: protocol.Code(status.Code), Message: status.Text}
	}
	return err
}

// isClose recognises a close frame by its first bytes, the tag of its only field.
func (c *ClientConn) isClose(frame []byte) bool {
	if c.enc == JSON {
		return bytes.HasPrefix(frame, []byte(`{"close":`))
	}
	return bytes.HasPrefix(frame, []byte{0xb2, 0x01}) // the varint of field 22 with wire type 2
}

func (c *ClientConn) next() ([]byte, error) {
	if c.ws == nil {
		return c.nextInStream()
	}

	for {
		frame, rest, err := c.splitFrame(c.rest)
		if err != nil || frame != nil {
			c.rest = rest
			return frame, err
		}
		if c.rest, err = c.readMessage(); err != nil {
			return nil, err
		}
	}
}

// maxServerMessage bounds a WebSocket message from the server, in bytes.
const maxServerMessage = protocol.MaxServerFrame + ImageOverhead

// readMessage applies the limit after decompression too, which gorilla does not.
func (c *ClientConn) readMessage() ([]byte, error) {
	_, r, err := c.ws.NextReader()
	if err != nil {
		return nil, err
	}
	message, err := io.ReadAll(io.LimitReader(r, maxServerMessage+1))
	if len(message) > maxServerMessage {
		return nil, websocket.ErrReadLimit
	}
	if err != nil {
		return nil, err
	}
	return message, nil
}

// splitFrame takes the first frame of a message; frame is nil at its end.
func (c *ClientConn) splitFrame(message []byte) (frame, rest []byte, err error) {
	if len(message) == 0 {
		return nil, nil, nil
	}
	if c.enc == JSON {
		frame, rest, _ = bytes.Cut(message, []byte{'\n'})
		return frame, rest, nil
	}
	frame, rest, err = protocol.NextFrame(message, protocol.MaxServerFrame)
	if err == nil && frame == nil {
		err = protocol.Errorf(protocol.CloseMalformed, "a WebSocket message ended inside a frame")
	}
	return frame, rest, err
}

func (c *ClientConn) nextInStream() ([]byte, error) {
	size, err := binary.ReadUvarint(c.br)
	if err != nil {
		return nil, err
	}
	if size == 0 || size > protocol.MaxServerFrame {
		return nil, protocol.Errorf(protocol.CloseMalformed, "a frame of %d bytes from the server", size)
	}

	if uint64(cap(c.buf)) < size {
		c.buf = make([]byte, size)
	}
	c.buf = c.buf[:size]
	if _, err := io.ReadFull(c.br, c.buf); err != nil {
		return nil, err
	}
	return c.buf, nil
}

// writeTimeout is how long WriteFrames may take.
const writeTimeout = 15 * time.Second

// WriteFrames sends one or more frames in the format of protocol.AppendClient.
func (c *ClientConn) WriteFrames(frames []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	deadline := time.Now().Add(writeTimeout)
	if c.ws == nil {
		_ = c.nc.SetWriteDeadline(deadline)
		_, err := c.nc.Write(frames)
		return err
	}

	_ = c.ws.SetWriteDeadline(deadline) // each message applies this deadline to the connection
	kind := websocket.BinaryMessage
	if c.enc == JSON {
		kind = websocket.TextMessage
	}

	for len(frames) > 0 {
		n, err := c.fit(frames)
		if err != nil {
			return err
		}
		if err := c.ws.WriteMessage(kind, frames[:n]); err != nil {
			return err
		}
		frames = frames[n:]
	}
	return nil
}

// fit returns the length of as many whole frames as one message may contain.
func (c *ClientConn) fit(frames []byte) (int, error) {
	if len(frames) <= protocol.MaxClientFrame {
		return len(frames), nil
	}

	n := 0
	for n < len(frames) {
		// A JSON frame ends with a newline. A protobuf frame begins with its length.
		size := bytes.IndexByte(frames[n:], '\n') + 1
		if c.enc == Proto {
			_, rest, err := protocol.NextFrame(frames[n:], protocol.MaxClientFrame)
			if err != nil {
				return 0, err
			}
			size = len(frames) - n - len(rest)
		}

		if size <= 0 {
			return 0, errors.New("write frames: the last frame is not complete")
		}
		if n > 0 && n+size > protocol.MaxClientFrame {
			break
		}
		n += size
	}
	return n, nil
}

// Close announces the end if the transport can do so without waiting, and closes the
// connection.
func (c *ClientConn) Close() error {
	if c.ws != nil {
		_ = c.ws.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""), time.Now().Add(time.Second))
	}
	return c.nc.Close()
}
