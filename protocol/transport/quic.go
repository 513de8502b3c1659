package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/quic-go/webtransport-go"
	"golang.org/x/time/rate"

	"github.com/barrage-im/barrage/protocol"
)

// WebTransportPath is the path for WebTransport sessions.
const WebTransportPath = "/v1/wt"

// Limits of QUIC connections (RFC 9000).
const (
	// quicIdle is how long a QUIC connection may be completely silent before it ends. It
	// is longer than any heartbeat interval, because the session detects lost clients.
	quicIdle = 30 * time.Minute
	// quicStreams is how many streams a client may open in each direction. One is needed
	// for frames; HTTP/3 needs three of its own and one for the request.
	quicStreams = 8
	// quicWindow and quicMaxWindow bound how much a client may send before the server
	// reads it, in bytes: a few of the largest frames.
	quicWindow    = protocol.MaxClientFrame
	quicMaxWindow = 4 * protocol.MaxClientFrame
	// quicID is the length of the connection ids in each datagram from clients, in bytes.
	// It is the maximum. With it even a ping is long enough to be answered by a stateless
	// reset, which must be shorter than the datagram that triggered it (section 10.3.3).
	quicID = 20
	// quicUnproven is how many connections may begin per second without address
	// validation. Above that, clients must prove that they own their address, which costs
	// one more round trip (RFC 9000, section 8.1.2).
	quicUnproven = 200
)

// QUIC accepts connections over QUIC (ALPN "barrage/1") and WebTransport (ALPN "h3", path
// WebTransportPath) on one UDP port. In both cases each side opens one unidirectional
// stream, and frames are sent as over TCP.
type QUIC struct {
	set       *connSet
	origins   origins
	socket    *net.UDPConn
	transport *quic.Transport
	ln        *quic.Listener
	web       *webtransport.Server
	unproven  *rate.Limiter // of connections that begin without address validation

	accept Accept         // set by Serve before the first connection
	begun  sync.WaitGroup // goroutines that serve HTTP/3, and those that begin a session
}

// ListenQUIC opens addr (UDP). QUIC always uses TLS 1.3; the ALPN is set here. If a
// listener has crashed, another one with the same private key that receives its clients'
// datagrams tells them that their connections are gone.
func ListenQUIC(addr string, config *tls.Config, o Options) (*QUIC, error) {
	at, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}
	socket, err := net.ListenUDP("udp", at)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}

	q := &QUIC{set: newConnSet(o), socket: socket, unproven: rate.NewLimiter(quicUnproven, quicUnproven)}
	q.origins = mustParseOrigins(q.set.opts)
	q.transport = &quic.Transport{
		Conn:                socket,
		ConnectionIDLength:  quicID,
		StatelessResetKey:   resetKey(config),
		VerifySourceAddress: q.wantsProof,
		ConnContext:         q.screen,
	}

	config = config.Clone()
	config.NextProtos = []string{ALPN, http3.NextProtoH3}
	config.MinVersion = tls.VersionTLS13
	if q.ln, err = q.transport.Listen(config, quicConfig(q.set.opts.HandshakeTimeout)); err != nil {
		_ = socket.Close()
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}

	mux := http.NewServeMux()
	mux.HandleFunc(WebTransportPath, q.upgrade)
	q.web = &webtransport.Server{
		H3:                &http3.Server{Handler: mux, MaxHeaderBytes: MaxHeader, ConnContext: q.visit},
		CheckOrigin:       func(*http.Request) bool { return true }, // checked in upgrade
		ReorderingTimeout: q.set.opts.HandshakeTimeout,
		// Safari opens no session unless the server sends all three limits. They are
		// those of the QUIC connection, which carries one session.
		Config: &webtransport.Config{MaxIncomingStreams: quicStreams, MaxIncomingUniStreams: quicStreams, MaxIncomingData: quicMaxWindow},
	}
	return q, nil
}

// wantsProof reports whether a new client gets a Retry packet.
func (q *QUIC) wantsProof(net.Addr) bool {
	if screen := q.set.opts.Screen; screen != nil {
		// A Retry would only double the cost of the refusal. That is smaller than the client's datagram, so it amplifies nothing.
		if screen.RefusesAll() {
			return false
		}
		if screen.WantsProof() {
			return true
		}
	}
	return !q.unproven.Allow()
}

var errScreened = errors.New("transport: the Screen has refused the connection")

// screen is the last call before quic-go creates a connection. An error costs only one small datagram.
func (q *QUIC) screen(ctx context.Context, client *quic.ClientInfo) (context.Context, error) {
	address, _ := client.RemoteAddr.(*net.UDPAddr)
	if screen := q.set.opts.Screen; screen != nil && screen.Refuses(address.AddrPort()) {
		return nil, errScreened
	}
	return ctx, nil
}

// quicConfig is the configuration of clients and servers.
func quicConfig(handshake time.Duration) *quic.Config {
	return &quic.Config{
		// Path MTU discovery is off on both sides. Its probes continue for about 20 round
		// trips after a connection has begun or moved, so the connection is not silent
		// then. That would falsify measurements of how long a network keeps a silent
		// connection. The cost is an eighth more packets for long transfers: 1280 instead
		// of 1452 bytes each.
		DisablePathMTUDiscovery:        true,
		HandshakeIdleTimeout:           handshake / 2, // quic-go allows twice this time
		MaxIdleTimeout:                 quicIdle,
		InitialStreamReceiveWindow:     quicWindow,
		MaxStreamReceiveWindow:         quicMaxWindow,
		InitialConnectionReceiveWindow: quicWindow,
		MaxConnectionReceiveWindow:     quicMaxWindow,
		MaxIncomingStreams:             quicStreams,
		MaxIncomingUniStreams:          quicStreams,
		// WebTransport requires these three, and releases the credit of its own streams. Plain
		// QUIC never releases any, because each side uses one stream for the whole connection.
		EnableDatagrams:                  true,
		EnableStreamResetPartialDelivery: true,
		RequireStreamCreditRelease:       true,
	}
}

// Addr is where the listener listens.
func (q *QUIC) Addr() net.Addr { return q.socket.LocalAddr() }

// Serve accepts connections until ctx is cancelled, and then returns nil. Existing
// connections continue: call Wait when their sessions are about to end them, or Close to
// end them at once.
func (q *QUIC) Serve(ctx context.Context, accept Accept) error {
	q.accept = accept
	for {
		conn, err := q.ln.Accept(ctx)
		switch {
		case ctx.Err() != nil:
			_ = q.ln.Close()
			return nil
		case err != nil:
			return fmt.Errorf("accept on %s: %w", q.Addr(), err)
		}
		q.begun.Go(func() { q.begin(conn) })
	}
}

// begin starts a Barrage connection on conn, or serves HTTP/3 on it.
func (q *QUIC) begin(conn *quic.Conn) {
	if conn.ConnectionState().TLS.NegotiatedProtocol == ALPN {
		q.start(quicCarrier{conn}, Info{Transport: "quic", Remote: conn.RemoteAddr(), Since: time.Now()})
		return
	}
	_ = q.web.ServeQUICConn(conn) // returns the error with which the connection ended
}

func (q *QUIC) start(c carrier, info Info) {
	nc, err := newDuplex(c, 0)
	if err != nil { // the client does not allow a stream
		q.set.opts.Refused("handshake")
		return
	}
	nc.pacer = q.set.opts.Pacer
	q.set.start(nc, info, q.accept, nil)
}

// A visit is an HTTP/3 connection. Its timer closes it if it opens no session within
// HandshakeTimeout, and soon after its session has ended.
type visit struct{ end *time.Timer }

type visitKey struct{}

func (q *QUIC) visit(ctx context.Context, conn *quic.Conn) context.Context {
	end := time.AfterFunc(q.set.opts.HandshakeTimeout, func() { quicCarrier{conn}.shut() })
	return context.WithValue(ctx, visitKey{}, visit{end})
}

// upgrade responds to the request for a WebTransport session.
func (q *QUIC) upgrade(rw http.ResponseWriter, r *http.Request) {
	begin := time.Now()
	if !q.origins.allow(r, withoutPort) {
		q.set.opts.Reject("origin", r)
		http.Error(rw, "this origin may not connect; the operator can add it to the allowed origins", http.StatusForbidden)
		return
	}

	session, err := q.web.Upgrade(rw, r)
	if err != nil {
		q.set.opts.Reject("handshake", r)
		http.Error(rw, err.Error(), http.StatusBadRequest)
		return
	}

	v := r.Context().Value(visitKey{}).(visit)
	v.end.Stop()
	q.start(webCarrier{session, func() { v.end.Reset(closeGrace) }}, Info{
		Transport: "wt", Remote: session.RemoteAddr(), Origin: r.Header.Get("Origin"), Since: begin,
	})
}

// Wait returns when every connection has ended.
func (q *QUIC) Wait() { q.set.wait() }

// Close stops accepting, ends every connection and waits for their goroutines.
func (q *QUIC) Close() error {
	_ = q.ln.Close()
	q.set.close()
	_ = q.web.Close()
	err := q.transport.Close()
	q.begun.Wait()
	if socketErr := q.socket.Close(); !errors.Is(socketErr, net.ErrClosed) {
		err = errors.Join(err, socketErr)
	}
	return err
}
