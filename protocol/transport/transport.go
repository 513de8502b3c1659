// Package transport carries client frames over TCP, TLS, WebSocket, QUIC and
// WebTransport. Only this package uses gorilla/websocket and quic-go. It handles framing
// and back-pressure and does not depend on rooms or sessions.
//
// On a byte stream (TCP, TLS) a frame is its length as a minimal uvarint,
// then that many bytes of one protobuf frame. In a binary WebSocket message
// (subprotocol barrage.v1.proto) there are one or more such frames; in a text
// message (barrage.v1.json) one or more JSON objects separated by newlines.
package transport

import (
	"errors"
	"net"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// Encoding is how frames are written.
type Encoding = protocol.Encoding

// The encodings.
const (
	Proto = protocol.Proto
	JSON  = protocol.JSON
)

// Format is the encoding together with the envelope. All connections with the same Format
// can be sent the same bytes.
type Format uint8

// The formats.
const (
	Stream   Format = iota // uvarint length + protobuf, on TCP, TLS (and QUIC)
	WSBinary               // the same inside a binary WebSocket message
	WSText                 // JSON lines inside a text WebSocket message
	// NumFormats is the number of formats above: those in which a client also sends frames.
	NumFormats
)

const (
	// Events is Server-Sent Events, for readers that send nothing: see CutEvents.
	Events Format = 3
	// AllFormats is the number of all formats.
	AllFormats = 4
)

// Encoding returns the encoding of the frames in this format.
func (f Format) Encoding() Encoding {
	if f == WSText || f == Events {
		return JSON
	}
	return Proto
}

// Info describes a connection.
type Info struct {
	Transport string // Kind.Name
	Format    Format
	Deflate   bool // WebSocket only: Send also accepts the results of Deflate
	// KeepsAlive says that the client is a program that sends TCP keep-alives, which its
	// application cannot switch off. WebSocket only.
	KeepsAlive bool
	Remote     net.Addr
	Origin     string // WebSocket and WebTransport only
	Since      time.Time
}

// ErrBusy: the previous bytes have not been written completely; OnWritable will be called.
var ErrBusy = errors.New("transport: the previous write is not finished")

// Conn is the server's side of one client connection.
//
// The transport reads and calls the Handler. The calls may come from different
// goroutines. One that blocks delays only its own connection.
type Conn interface {
	Info() Info

	// Send accepts all of encoded, or returns ErrBusy and accepts nothing. encoded is
	// frames from Format.AppendImage; it must not be changed afterwards and may be shared
	// by thousands of connections. Send never blocks. If the socket does not accept all
	// of it at once, the connection keeps a reference to the rest, writes it in the
	// background and then calls OnWritable. If the rest makes no progress for the
	// write-stall limit, the connection is closed with CloseSlow. Send may be called by
	// any goroutine.
	Send(encoded []byte) error

	// CloseWith sends the last frames (nil for none) after everything that is still being
	// written and, on WebSocket, code as the close code. Then it closes the connection,
	// after a bounded time for sending both. It does not block. No OnFrame and no
	// OnWritable begin after it; OnClose follows with a *protocol.Error with code.
	// It may be called by any goroutine and more than once; only the first call counts.
	CloseWith(encoded []byte, code protocol.Code)

	// Hold pauses reading: it delays the next OnFrame by d, at most MaxHold. The client's further bytes are
	// not read meanwhile, so TCP slows the client down. Hold does not block. Only the
	// Handler may call it, inside OnFrame.
	Hold(d time.Duration)
}

// MaxHold bounds one Hold, so that a delayed connection can still be closed soon.
const MaxHold = time.Second

// Handler is the session behind a connection. OnFrame and OnClose are never called
// concurrently; OnWritable may run at the same time as either.
type Handler interface {
	// OnFrame receives one frame (without length or newline), which is valid during the
	// call only.
	OnFrame(frame []byte)
	// OnWritable: Send can be called again after it returned ErrBusy. It is also called
	// when the rest of a partial write has been written.
	OnWritable()
	// OnClose is the last call. err says why the connection ended: nil or io.EOF if the
	// client closed it, or a *protocol.Error with a close code if the client broke the
	// framing rules or stalled.
	OnClose(err error)
}
