package transport

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// Options limit what clients of a server may do. A zero field means its default.
type Options struct {
	// MaxFrame bounds a client's frame, in bytes. Default: protocol.MaxClientFrame. All
	// frames in one WebSocket message together have the same limit.
	MaxFrame int
	// HandshakeTimeout bounds the time from accepting a connection to the end of its
	// first frame, including TLS. Default: 10 s, which bad mobile networks need.
	HandshakeTimeout time.Duration
	// FrameTimeout bounds the time from a frame's first byte to its last. Default: 10 s.
	FrameTimeout time.Duration
	// WriteStall is how long a write may make no progress. Default: 10 s; the kernel
	// alone would wait a quarter of an hour.
	WriteStall time.Duration
	// CloseWait is how long a closing connection may take to send its last bytes, and
	// then waits for the client to close too. Default: 3 s.
	CloseWait time.Duration
	// MaxFragments bounds the frames of one WebSocket message. Default: 256, twice what a
	// client with buffers of 512 bytes needs.
	MaxFragments int
	// MaxControl bounds the pings and pongs that a WebSocket client may send within
	// ControlWindow. Default: 100.
	MaxControl int
	// Compress accepts the WebSocket extension permessage-deflate: see Info.Deflate. MaxFrame
	// applies to a client's message after decompression.
	Compress bool
	// Origins are the web origins from which a browser may connect: scheme, host and port
	// ("https://example.com"), all hosts below a domain ("https://*.example.com"),
	// SameHost, Loopback, or "*" for any. An empty list means SameHost. Browsers always
	// send the header Origin. Requests without it come from other programs, which need a
	// valid token anyway; they are allowed unless RequireOrigin is set.
	Origins       []string
	RequireOrigin bool
	// CheckHost, if set, is the HTTP server's check of the header Host. WebSocket.Listener leaves
	// the handshakes that fail it to that server.
	CheckHost func(host string) error
	// Close encodes the close frame that the transport sends when a client
	// breaks a rule. A server can set it to add a hint where to connect. Default:
	// Format.CloseImage.
	Close func(Format, *protocol.Error) []byte
	// Refused is called, if set, for each connection or request that is refused. Its
	// argument is a metric label: "tls", "origin", "subprotocol", "handshake", "closed",
	// and with CountRefused "request".
	Refused func(reason string)
	// Rejected is called after Refused, if set, with the HTTP request that was refused. The reason
	// is "origin", "subprotocol" or "handshake".
	Rejected func(reason string, r *http.Request)
	// TLSAbandoned is called, if set, for a client that has asked for a host name and has not finished its TLS
	// handshake, as a browser does that rejects the certificate. Scanners ask for no name, and the checks of load
	// balancers send nothing. An HTTP server needs ReportAbandonedTLS.
	TLSAbandoned func(client net.Addr)
	// Listen opens the port of ListenTCP, if set. Its connections should be Proxied.
	Listen func(ctx context.Context, address string) (net.Listener, error)
	// Client returns the client of a request that may have passed a proxy. Default: the peer.
	Client func(*http.Request) netip.AddrPort
	// Meter, if set, measures the sockets of the listener.
	Meter *Meter
	// Screen, if set, decides which connections ListenQUIC lets begin.
	Screen Screen
	// Pacer, if set, schedules the writes of QUIC and WebTransport connections. It may be a CountingPacer.
	Pacer Pacer
}

// A Screen judges the first datagrams of a QUIC connection, before the connection has any state. Its methods must not
// block, and may be called for each of these datagrams.
type Screen interface {
	// RefusesAll reports whether Refuses would be true for any client now.
	RefusesAll() bool
	// WantsProof reports whether new clients must first prove that they own their address, which costs a round trip.
	WantsProof() bool
	// Refuses reports whether a client gets the error CONNECTION_REFUSED.
	Refuses(client netip.AddrPort) bool
}

// A Pacer makes writes over QUIC wait for a scheduler slot on an overloaded server. Such a write only wakes the
// connection's goroutine, which does the work. So one fan-out could put thousands of goroutines ahead of all other
// work.
type Pacer interface {
	// Behind reports whether writes must wait for a slot.
	Behind() bool
	// AwaitWrite waits for the slot of a write that needs about cost of CPU time.
	AwaitWrite(cost time.Duration)
}

// A CountingPacer is a Pacer that is also told of the writes that do not wait for a slot.
type CountingPacer interface {
	Pacer
	// NoteWrite says that the sender has left about cost of CPU time to other goroutines. It must not wait.
	NoteWrite(cost time.Duration)
}

// SameHost in Options.Origins allows pages from the host name that the request was sent
// to.
const SameHost = "same-host"

// Loopback in Options.Origins allows pages that are served by the browser's own machine,
// on any port, for example by a development server.
const Loopback = "loopback"

// ControlWindow is the period to which Options.MaxControl applies.
const ControlWindow = 10 * time.Second

// Reject reports a refused request to Refused and Rejected.
func (o Options) Reject(reason string, r *http.Request) {
	if o.Refused != nil {
		o.Refused(reason)
	}
	if o.Rejected != nil {
		o.Rejected(reason, r)
	}
}

// maxMessage bounds a WebSocket message: the largest frame, plus three bytes for the varint with its length.
func (o *Options) maxMessage() int { return o.MaxFrame + 3 }

func (o Options) withDefaults() *Options {
	o.MaxFrame = cmp.Or(o.MaxFrame, protocol.MaxClientFrame)
	o.HandshakeTimeout = cmp.Or(o.HandshakeTimeout, 10*time.Second)
	o.FrameTimeout = cmp.Or(o.FrameTimeout, 10*time.Second)
	o.WriteStall = cmp.Or(o.WriteStall, 10*time.Second)
	o.CloseWait = cmp.Or(o.CloseWait, 3*time.Second)
	o.MaxFragments = cmp.Or(o.MaxFragments, 256)
	o.MaxControl = cmp.Or(o.MaxControl, 100)
	if o.Close == nil {
		o.Close = Format.CloseImage
	}
	if o.Listen == nil {
		o.Listen = func(ctx context.Context, address string) (net.Listener, error) {
			return new(net.ListenConfig).Listen(ctx, "tcp", address)
		}
	}
	if o.Refused == nil {
		o.Refused = func(string) {}
	}
	return &o
}
