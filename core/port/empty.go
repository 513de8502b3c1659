package port

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// ServeEmpty serves the port of a node without data: it tells other such nodes that this one is empty, and all other
// callers why it cannot serve them. stop ends that, and returns the listener to use from then on instead of ln.
func ServeEmpty(ctx context.Context, ln net.Listener, creds *pki.Credentials, bootstraps bool, notReadyReason func() error, log *slog.Logger) (stop func() net.Listener) {
	self := &rpc.NodeStatus{Node: &rpc.Node{Id: creds.Identity().Name}, Empty: true, Bootstraps: bootstraps, Level: rpc.Level}
	handle := func(_ any, stream grpc.ServerStream) error { //nolint:contextcheck // a call has its own context
		from, _ := call.Caller(stream.Context())
		method, _ := grpc.MethodFromServerStream(stream)
		searchesForCluster := slices.Contains(metadata.ValueFromIncomingContext(stream.Context(), clusterid.Key), clusterid.None)
		if from.Role != pki.Core || !searchesForCluster || method != rpc.Operator_ClusterStatus_FullMethodName {
			return status.Error(codes.Unavailable, notReadyReason().Error())
		}
		return stream.SendMsg(&rpc.ClusterStatusResponse{Nodes: []*rpc.NodeStatus{self}})
	}
	return serveBeforeStart(ctx, ln, creds, handle, log)
}

// ServeStarting is ServeEmpty for a node that has data, but has not opened it yet. It refuses all calls.
func ServeStarting(ctx context.Context, ln net.Listener, creds *pki.Credentials, log *slog.Logger) (stop func() net.Listener) {
	refuse := func(any, grpc.ServerStream) error { return status.Error(codes.Unavailable, "this node is starting") }
	return serveBeforeStart(ctx, ln, creds, refuse, log)
}

func serveBeforeStart(ctx context.Context, ln net.Listener, creds *pki.Credentials, handle grpc.StreamHandler, log *slog.Logger) (stop func() net.Listener) {
	server := grpc.NewServer(grpc.Creds(verifiedCreds{}), grpc.UnknownServiceHandler(handle), grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxHeaderListSize(maxHeaders), grpc.ConnectionTimeout(call.HandshakeTimeout), grpc.WaitForHandlers(true))

	ctx, cancel := context.WithCancel(ctx)
	shared := &sharedPort{Listener: ln, accepted: make(chan accepted), closed: make(chan struct{})}
	l := newListener(ctx, &firstUse{sharedPort: shared, ended: make(chan struct{})}, creds.ServerConfig(call.ALPN), log)

	var wg sync.WaitGroup
	// If the port is broken, its next user gets the error too.
	wg.Go(func() { _ = l.run() })         //nolint:contextcheck // l has ctx
	wg.Go(func() { _ = server.Serve(l) }) // it ends with l

	return func() net.Listener {
		cancel()
		_ = l.Close() // always nil
		server.Stop()
		wg.Wait()
		return shared
	}
}

// A sharedPort is a listener that two servers use, one after the other. A net.Listener's Accept can only be ended by
// closing the port, so the second server takes over the call that the first one has left waiting.
type sharedPort struct {
	net.Listener
	waiting  bool          // a goroutine is in the listener's Accept; owned by the server that uses the port
	accepted chan accepted // its result
	closed   chan struct{}
	once     sync.Once
}

type accepted struct {
	conn net.Conn
	err  error
}

func (p *sharedPort) Accept() (net.Conn, error) {
	if !p.waiting {
		return p.Listener.Accept()
	}
	return p.result(p.closed)
}

// result waits for the Accept call that firstUse has started. If ended is closed first, that call stays pending.
func (p *sharedPort) result(ended <-chan struct{}) (net.Conn, error) {
	select {
	case a := <-p.accepted:
		p.waiting = false
		return a.conn, a.err
	case <-ended:
		return nil, net.ErrClosed
	}
}

func (p *sharedPort) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.Listener.Close()
}

// firstUse is a sharedPort for its first server. Close leaves the port open.
type firstUse struct {
	*sharedPort
	ended chan struct{}
}

func (f *firstUse) Accept() (net.Conn, error) {
	f.waiting = true
	go func() { // ends when the port is closed, at the latest
		conn, err := f.Listener.Accept()
		select {
		case f.accepted <- accepted{conn, err}:
		case <-f.closed:
			if err == nil {
				_ = conn.Close()
			}
		}
	}()
	return f.result(f.ended)
}

func (f *firstUse) Close() error {
	close(f.ended)
	return nil
}
