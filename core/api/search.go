package api

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// probeGrace is how long Probe waits for the other seeds after one has named a cluster. They may name another one.
const probeGrace = statusTimeout + time.Second

// An Answer is what a seed has told a node without data. One of State, Empty and Err is set.
type Answer struct {
	Address string
	State   *rpc.ControlState // of the cluster that the seed belongs to
	Empty   *rpc.NodeStatus   // the seed has no data either
	Err     error             // nothing is known about the seed
}

// Probe asks all seeds at the same time to which cluster they belong.
func Probe(ctx context.Context, seeds []string, creds *pki.Credentials, dial func(context.Context, string) (net.Conn, error)) []Answer {
	p := newPeers(creds, dial, Naming(clusterid.None))
	defer p.close()
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	answers := make([]Answer, len(seeds))
	grace := time.AfterFunc(handshakeTimeout, cancel)
	defer grace.Stop()
	found := sync.OnceFunc(func() { grace.Reset(probeGrace) })
	var wg sync.WaitGroup
	for i, address := range seeds {
		wg.Go(func() {
			if answers[i] = probe(ctx, p, address); answers[i].State != nil {
				found()
			}
		})
	}
	wg.Wait()
	return answers
}

func probe(ctx context.Context, p *peers, address string) Answer {
	conn, err := p.conn(address)
	if err != nil {
		return Answer{Address: address, Err: err}
	}
	res, err := rpc.NewOperatorClient(conn).ClusterStatus(ctx, &rpc.StatusRequest{})
	switch {
	case err != nil:
		return Answer{Address: address, Err: fmt.Errorf("%s does not answer (%s)", address, rpc.Detail(err))}
	case res.GetState().GetCluster() != "":
		return Answer{Address: address, State: res.GetState()}
	case len(res.GetNodes()) == 1 && res.GetNodes()[0].GetEmpty():
		return Answer{Address: address, Empty: res.GetNodes()[0]}
	}
	return Answer{Address: address, Err: fmt.Errorf("%s belongs to a cluster, but does not have its state yet", address)}
}

// AnswerEmpty serves the port of a node without data: it tells other such nodes that this one is empty, and all other
// callers why it cannot serve them. stop ends that, and returns the listener to use from then on instead of ln.
func AnswerEmpty(ctx context.Context, ln net.Listener, creds *pki.Credentials, bootstraps bool, why func() error, log *slog.Logger) (stop func() net.Listener) {
	self := &rpc.NodeStatus{Node: &rpc.Node{Id: creds.Identity().Name}, Empty: true, Bootstraps: bootstraps, Level: rpc.Level}
	answer := func(_ any, stream grpc.ServerStream) error { //nolint:contextcheck // a call has its own context
		from, _ := caller(stream.Context())
		method, _ := grpc.MethodFromServerStream(stream)
		searches := slices.Contains(metadata.ValueFromIncomingContext(stream.Context(), clusterid.Key), clusterid.None)
		if from.Role != pki.Core || !searches || method != rpc.Operator_ClusterStatus_FullMethodName {
			return status.Error(codes.Unavailable, why().Error())
		}
		return stream.SendMsg(&rpc.ClusterStatusResponse{Nodes: []*rpc.NodeStatus{self}})
	}
	server := grpc.NewServer(grpc.Creds(verifiedCreds{}), grpc.UnknownServiceHandler(answer), grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxHeaderListSize(maxHeaders), grpc.ConnectionTimeout(handshakeTimeout), grpc.WaitForHandlers(true))
	ctx, cancel := context.WithCancel(ctx)
	port := &sharedPort{Listener: ln, accepted: make(chan accepted), closed: make(chan struct{})}
	l := newListener(ctx, &firstUse{sharedPort: port, ended: make(chan struct{})}, creds.ServerConfig(alpnRPC), log)
	var wg sync.WaitGroup
	// If the port is broken, its next user gets the error too.
	wg.Go(func() { _ = l.run() })         //nolint:contextcheck // l has ctx
	wg.Go(func() { _ = server.Serve(l) }) // it ends with l
	return func() net.Listener {
		cancel()
		_ = l.Close() // always nil
		server.Stop()
		wg.Wait()
		return port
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
