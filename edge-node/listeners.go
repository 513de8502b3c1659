package edgenode

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/activity"
	"github.com/barrage-im/barrage/edge-node/api"
	"github.com/barrage-im/barrage/edge-node/handshake"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/session"
	"github.com/barrage-im/barrage/edge-node/sharedport"
	"github.com/barrage-im/barrage/edge-node/sse"
	"github.com/barrage-im/barrage/edge-node/tracks"
	"github.com/barrage-im/barrage/protocol"
	js "github.com/barrage-im/barrage/protocol/js"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/peer/proxy"
	"github.com/barrage-im/barrage/protocol/transport"
)

// listeners are the listeners of an edge. They are opened first, because the other parts
// need their addresses, and start to serve last.
type listeners struct {
	web      []clientListener // HTTP and HTTPS
	raw      []clientListener // TCP, TLS and QUIC
	options  transport.Options
	proxies  *proxy.Proxies
	refused  *prometheus.CounterVec
	sessions atomic.Pointer[session.Server] // set before anything is served
	cert     *pki.ServingCertificate        // nil without TLS

	overload *overload.Manager
	gate     *handshake.Gate // for the TLS of clients
	apiGate  *handshake.Gate // for the TLS of back ends, because clients may fill theirs

	pendingBytes int64 // the memory for connections that wait for a scheduler slot

	api       net.Listener // for applications' servers; nil: none
	apiServer *http.Server
	shared    *sharedport.Port // nil unless the HTTP ports of clients also serve the API

	server    *http.Server
	ws        *transport.WebSocket
	wsOrigins []string
	streams   *transport.EventStreams
	cancel    context.CancelFunc
	serving   sync.WaitGroup
	failed    chan error // contains one error: why a listener stopped by itself
}

// How long the last requests of applications' servers may take, at the end of a drain and without one.
const (
	drainedResponseGrace = 5 * time.Second
	responseGrace        = time.Second
)

type clientListener struct {
	kinds   []transport.Kind // the transports on this port
	address string
	web     net.Listener
	stream  acceptor
}

// A port is one key of Listen.
type port struct {
	flag    string // that sets the address
	address string
	schemes []string // of the transports that it serves
	// listen opens a port that has its own listener in package transport; nil: the HTTP server
	// serves the port.
	listen func(address string, secure *tls.Config, o transport.Options) (acceptor, error)
}

// ports returns the configured ports for clients.
func (l Listen) ports() []port {
	return slices.DeleteFunc([]port{
		{"--listen-http", l.HTTP, []string{"ws"}, nil},
		{"--listen-https", l.HTTPS, []string{"wss"}, nil},
		{"--listen-tcp", l.TCP, []string{"tcp"}, listenWith(transport.ListenTCP)},
		{"--listen-tcps", l.TCPS, []string{"tcps"}, listenWith(transport.ListenTCP)},
		{"--listen-quic", l.QUIC, []string{"quic", "https"}, listenWith(transport.ListenQUIC)},
	}, func(p port) bool { return p.address == "" })
}

func listenWith[A acceptor](listen func(string, *tls.Config, transport.Options) (A, error)) func(string, *tls.Config, transport.Options) (acceptor, error) {
	return func(address string, secure *tls.Config, o transport.Options) (acceptor, error) {
		return listen(address, secure, o)
	}
}

func (p port) encrypted() bool { return transport.KindOf(p.schemes[0]).Encrypted }

// An acceptor is a listener of package transport.
type acceptor interface {
	Addr() net.Addr
	Serve(ctx context.Context, accept transport.Accept) error
	Close() error
}

// full reports whether the edge would reject a new client, and why. QUIC starts handshakes as soon as its port is open,
// so there may be no session server yet.
func (l *listeners) full() (reason overload.Reason, full bool) {
	if sessions := l.sessions.Load(); sessions != nil {
		return sessions.Full()
	}
	return reason, false
}

// closeFrame returns the function that makes the close frames of a listener.
func (l *listeners) closeFrame(udp bool) func(transport.Format, *protocol.Error) []byte {
	return func(f transport.Format, err *protocol.Error) []byte { return l.sessions.Load().CloseFrame(f, udp, err) }
}

func openListeners(ctx context.Context, cfg Config, opts Options, m *overload.Manager, meter *activity.Meter) (_ *listeners, err error) {
	log := opts.Log
	proxies, err := proxy.New(cfg.Proxy, log)
	if err != nil {
		return nil, err
	}

	l := &listeners{failed: make(chan error, 1), cancel: func() {}, overload: m, proxies: proxies, wsOrigins: cfg.webSocketOrigins()}
	pending := cfg.poolSize(handshake.MaxBytes, handshakesDivisor)
	l.pendingBytes = pending
	l.gate = handshake.NewGate(handshake.Options{
		Scheduler: m, Class: overload.Arrival, MaxBytes: pending, Full: l.full, Meter: meter,
	})
	l.apiGate = handshake.NewGate(handshake.Options{Scheduler: m, Class: overload.Site, MaxBytes: pending / 4})
	if opts.PageAPI {
		isFull := func() bool {
			_, full := l.full()
			return full
		}
		l.shared = sharedport.New(sharedport.Options{BackEnds: opts.BackEnds, MaxBytes: pending, Full: isFull, TurnsAway: l.gate.TurnsAway})
	}

	l.refused = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "barrage_edge_handshakes_refused_total", Help: "Connections that ended during the transport's handshake, by reason.",
	}, []string{"reason"})
	for _, reason := range []string{"closed", "handshake", "origin", "request", "subprotocol", "tls"} {
		l.refused.WithLabelValues(reason)
	}

	logRejection := logRejected(log, proxies.Client)
	l.options = transport.Options{
		WriteStall: cfg.WriteStall, Compress: cfg.Compress, Origins: cfg.Listen.Origins, RequireOrigin: cfg.Listen.RequireOrigin,
		Refused: func(reason string) { l.refused.WithLabelValues(reason).Inc() },
		Rejected: func(reason string, r *http.Request) {
			logRejection(reason, r)

			// A scanner that requests the path is neither a page nor an SDK.
			if r.Header.Get("Origin") != "" || r.Header.Get("Sec-WebSocket-Protocol") != "" {
				meter.HandshakeRefused(net.TCPAddrFromAddrPort(proxies.Client(r)), reason)
			}
		},
		TLSAbandoned: func(client net.Addr) { meter.HandshakeRefused(client, "tls") },
		Close:        l.closeFrame(false), Listen: proxies.Listen, Client: proxies.Client, Meter: new(transport.Meter),
	}

	defer func() {
		if err != nil {
			l.close()
		}
	}()
	if cfg.Listen.Cert != "" {
		if l.cert, err = pki.OpenServing(cfg.Listen.Cert, cfg.Listen.Key, log); err != nil {
			return nil, fmt.Errorf("certificate for clients: %w", err)
		}
		l.cert.WarnOfRSA()
		if err := opts.Registry.Register(l.cert.Collector()); err != nil {
			return nil, fmt.Errorf("register metrics: %w", err)
		}
	}
	for _, p := range cfg.Listen.ports() {
		if err := l.listen(ctx, p); err != nil {
			return nil, fmt.Errorf("%w; set another address with %s", err, p.flag)
		}
	}

	if cfg.Listen.API != "" {
		if l.api, err = new(net.ListenConfig).Listen(ctx, "tcp", cfg.Listen.API); err != nil {
			return nil, fmt.Errorf("%w; set another address with --listen-api", err)
		}
		if l.cert != nil && !cfg.Listen.APIPlain {
			l.api = tls.NewListener(l.apiGate.Listener(l.api, func() {}), l.httpsConfig())
		}
	}
	return l, nil
}

// listen opens one port.
func (l *listeners) listen(ctx context.Context, p port) error {
	var listener clientListener
	for _, scheme := range p.schemes {
		listener.kinds = append(listener.kinds, transport.KindOf(scheme))
	}

	if p.listen == nil {
		ln, err := l.listenTCP(ctx, p, "request")
		if err != nil {
			return err
		}
		listener.address = ln.Addr().String()
		listener.web = ln
		if p.encrypted() {
			listener.web = transport.NewTLSListener(ln, l.httpsConfig())
		}
		l.web = append(l.web, listener)
		return nil
	}

	var secure *tls.Config
	if p.encrypted() {
		secure = l.cert.Config()
	}

	options := l.options
	if listener.kinds[0].UDP {
		secure = l.gate.QUIC(secure)
		options.Screen = l.gate.Screen()
		options.Pacer = transport.CountingPacer(l.overload.Pacer()) // the conversion checks the optional method
	}
	options.Listen = func(ctx context.Context, _ string) (net.Listener, error) { return l.listenTCP(ctx, p, "tls") }
	options.Close = l.closeFrame(listener.kinds[0].UDP)
	ln, err := p.listen(p.address, secure, options)
	if err != nil {
		return err
	}
	listener.address = ln.Addr().String()
	listener.stream = ln
	l.raw = append(l.raw, listener)
	return nil
}

// listenTCP opens a port whose new connections wait for their turn on the CPU. On an encrypted port, a connection that
// never begins TLS is counted as a refused handshake, with reasonLabel as the metric's label.
func (l *listeners) listenTCP(ctx context.Context, p port, reasonLabel string) (net.Listener, error) {
	ln, err := l.options.Listen(ctx, p.address)
	if err != nil {
		return nil, err
	}

	failed := func() { l.options.Refused(reasonLabel) }
	servesAPI := p.listen == nil && l.shared != nil
	switch {
	case p.encrypted() && servesAPI:
		return l.gate.SharedListener(ln, failed, l.shared, l.apiGate), nil //nolint:contextcheck // it lives until Close, and ctx bounds only the start
	case p.encrypted():
		return l.gate.Listener(ln, failed), nil
	case servesAPI:
		ln = handshake.Overtaking(ln, l.overload, l.pendingBytes, beginsAPICall) //nolint:contextcheck // as above
	}
	return handshake.Plain(ln, l.overload), nil
}

func (l *listeners) httpsConfig() *tls.Config {
	config := l.cert.Config().Clone()
	config.NextProtos = []string{"http/1.1"}
	return config
}

// open starts to serve clients.
func (l *listeners) open(e *Edge, opts Options) error {
	l.sessions.Store(e.sessions)
	if err := opts.Registry.Register(l.refused); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}

	if opts.CheckHost == nil {
		opts.CheckHost = e.cfg.hostCheck(e.log)
	}

	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	wsOptions := l.options
	wsOptions.Origins = l.wsOrigins
	wsOptions.CheckHost = opts.CheckHost
	l.ws = transport.NewWebSocket(wsOptions, e.sessions.Accept)
	l.streams = transport.NewEventStreams(l.options)

	mux := http.NewServeMux()
	mux.Handle(transport.WebSocketPath, l.ws)
	mux.Handle(sdkPath, serveSDK(js.Bundle, js.BundleGzip))
	mux.Handle(chatPath, serveSDK(js.Chat, js.ChatGzip))
	mux.Handle(sse.Pattern, sse.Handler(l.options, l.streams, e.sessions.Accept))
	mux.Handle(sse.PreflightPattern, sse.Preflight(l.options))
	mux.Handle(tracks.Prefix, e.tracks)
	for _, path := range []string{"/v1/openapi.json", "/v1/rooms", "/v1/rooms/{room}/messages", "/v1/rooms/{room}/members"} {
		mux.HandleFunc(path, noAPIHere)
	}
	for pattern, handler := range opts.Routes {
		mux.Handle(pattern, handler)
	}
	if opts.Page != nil {
		mux.Handle("/", opts.Page)
	} else {
		e.health().RegisterForClients(mux)
	}

	l.server = transport.NewHTTPServerWithPost(mux, tracks.DPlayerPath)
	transport.CountRefused(l.server, l.options.Refused)
	transport.ReportAbandonedTLS(l.server, l.options)
	l.apiServer = api.NewServer(e.api)
	if l.shared != nil {
		l.shared.Configure(l.server, l.apiServer)
		l.server.Handler = besidePage(l.shared.ForClients(l.server.Handler), l.shared.ForAPI(e.api), opts.Routes)
	}
	if opts.CheckHost != nil {
		l.server.Handler = forAllowedHosts(opts.CheckHost, l.server.Handler)
	}
	l.server.Handler = reportPanics(l.server.Handler, e.rooms.ReportPanic)
	l.apiServer.Handler = reportPanics(l.apiServer.Handler, e.rooms.ReportPanic)

	for _, listener := range l.web {
		ln := l.ws.Listener(listener.web)
		if l.shared != nil {
			ln = l.shared.Listener(ln)
		}
		l.serveHTTP(l.server, ln)
	}
	if l.api != nil {
		l.serveHTTP(l.apiServer, handshake.AwaitRequest(l.api, l.apiServer))
	}
	for _, listener := range l.raw {
		l.serving.Go(func() { l.fail(listener.stream.Serve(ctx, e.sessions.Accept)) })
	}
	return nil
}

func (l *listeners) serveHTTP(server *http.Server, ln net.Listener) {
	l.serving.Go(func() {
		if err := server.Serve(ln); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			l.fail(err)
		}
	})
}

// reportPanics reports a handler's panic, and aborts its request. The server would only log it, but
// the edge also counts its panics.
func reportPanics(next http.Handler, report func(any)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			p := recover()
			if p == nil {
				return
			}
			if err, _ := p.(error); !errors.Is(err, http.ErrAbortHandler) {
				report(p)
			}
			panic(http.ErrAbortHandler)
		}()
		next.ServeHTTP(w, r)
	})
}

func noAPIHere(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "this port is for clients; the server API has its own: see listen.api", http.StatusNotFound)
}

// besidePage serves the API on the clients' port, except where clients have a path below
// /v1/ themselves.
func besidePage(clients, api http.Handler, routes map[string]http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", clients)
	mux.Handle("/v1/", api)
	mux.Handle(transport.WebSocketPath, clients)
	mux.Handle(sse.Pattern, clients)
	mux.Handle(sse.PreflightPattern, clients)
	mux.Handle(tracks.Prefix, clients)
	for pattern := range routes {
		mux.Handle(pattern, clients)
	}
	return mux
}

// apiCall matches the start of a request for the server API, such as "POST /v1/users/bob/ban HTTP/1.1". It also
// matches a viewer's request for the events of a room.
var apiCall = regexp.MustCompile(`^[A-Z]+ /v1/(rooms|users|messages)[^ ?]*`)

// beginsAPICall decides only the order of connections, so it need not be exact.
func beginsAPICall(start []byte) bool {
	methodAndPath := apiCall.Find(start)
	return methodAndPath != nil && !bytes.HasSuffix(methodAndPath, []byte("/events"))
}

func (l *listeners) fail(err error) {
	if err == nil {
		return
	}
	select {
	case l.failed <- fmt.Errorf("a listener stopped: %w", err):
	default:
	}
}

// urls returns the URLs of the listeners.
func (l *listeners) urls() (urls []string) {
	for _, listener := range slices.Concat(l.web, l.raw) {
		for _, kind := range listener.kinds {
			urls = append(urls, kind.URL(listener.address))
		}
	}
	return urls
}

// beginDrain closes the ports that only clients use; their connections stay open. A port that back ends use too stays
// open, and clients learn from a close frame where to go. But if the edge is balanced, which means that other edges have
// the same URL, only a closed port makes callers try one of those.
func (l *listeners) beginDrain(balanced bool) {
	l.cancel()
	if l.shared == nil || balanced {
		l.closeWeb()
	}
	if l.shared == nil {
		l.server.SetKeepAlivesEnabled(false)
	}
}

func (l *listeners) closeWeb() {
	for _, listener := range l.web {
		_ = listener.web.Close()
	}
}

// finishRequests closes all ports, and waits for the responses of the server API, for at most grace.
func (l *listeners) finishRequests(ctx context.Context, grace time.Duration) {
	l.cancel()
	l.closeWeb()
	if l.api != nil {
		_ = l.api.Close()
	}
	if l.apiServer == nil { // nothing was served
		return
	}

	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	_ = l.apiServer.Shutdown(ctx)
	if l.shared != nil {
		_ = l.server.Shutdown(ctx)
	}
}

// close ends every connection and waits until the listeners' goroutines have returned.
func (l *listeners) close() {
	l.finishRequests(context.Background(), responseGrace)

	for _, s := range []*http.Server{l.server, l.apiServer} {
		if s != nil {
			_ = s.Close()
		}
	}
	if l.ws != nil {
		l.serving.Go(func() { _ = l.streams.Close() })
		_ = l.ws.Close()
	}
	for _, listener := range l.raw {
		_ = listener.stream.Close()
	}
	l.serving.Wait()
}
