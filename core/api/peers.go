package api

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"

	"github.com/barrage-im/barrage/protocol/peer/alive"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// peers holds the gRPC connections to other nodes. They are made when they are first needed.
type peers struct {
	creds *pki.Credentials
	dial  func(ctx context.Context, address string) (net.Conn, error)
	opts  []grpc.DialOption

	mu    sync.Mutex // guards the field below
	conns map[string]*grpc.ClientConn
}

func newPeers(creds *pki.Credentials, dial func(context.Context, string) (net.Conn, error), opts ...grpc.DialOption) *peers {
	return &peers{creds: creds, dial: dial, opts: opts, conns: map[string]*grpc.ClientConn{}}
}

// Dial makes a gRPC connection to a core node, which reconnects by itself. A nil dial means TCP.
func Dial(address string, creds *pki.Credentials, dial func(context.Context, string) (net.Conn, error), more ...grpc.DialOption) (*grpc.ClientConn, error) {
	opts := []grpc.DialOption{
		grpc.WithTransportCredentials(alive.Credentials(credentials.NewTLS(creds.ClientConfig(pki.Core, alpnRPC)), silence)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: resetWaitMin, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: handshakeTimeout,
		}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage), grpc.MaxCallSendMsgSize(maxMessage)),
		grpc.WithInitialWindowSize(rpcWindow),
		grpc.WithInitialConnWindowSize(4 * rpcWindow),
		grpc.WithDisableServiceConfig(),
		grpc.WithNoProxy(),
	}
	if dial != nil {
		opts = append(opts, grpc.WithContextDialer(dial))
	}
	return grpc.NewClient("passthrough:///"+address, append(opts, more...)...)
}

func (p *peers) conn(address string) (*grpc.ClientConn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.conns[address]; c != nil {
		return c, nil
	}
	c, err := Dial(address, p.creds, p.dial, p.opts...)
	if err != nil {
		return nil, fmt.Errorf("connect to node at %s: %w", address, err)
	}
	p.conns[address] = c
	return c, nil
}

// keep closes the connections to all other addresses.
func (p *peers) keep(addresses map[string]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for a, c := range p.conns {
		if !addresses[a] {
			_ = c.Close()
			delete(p.conns, a)
		}
	}
}

func (p *peers) close() { p.keep(nil) }

// DialRaft opens a Raft connection to a peer, for replica.Config.
func (s *Server) DialRaft(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	raw, err := s.dialer.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	secure := s.cfg.Credentials.ClientConfig(pki.Core, raftProtocols(s.cfg.Cluster.ID)...)
	secure.ServerName, _, _ = net.SplitHostPort(address) // not used for verification; proxies may route by it
	conn := tls.Client(raw, secure)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("handshake with %s: %w", address, err)
	}
	if err := s.checkRaft(ctx, conn); err != nil {
		_ = conn.Close()
		if errors.Is(err, errReplaced) { // only here: a restored copy elsewhere must not end the cluster that it came from
			s.cfg.Replaced(err)
		}
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	return conn, nil
}

// acceptRaft passes a connection to the replicas, unless it comes from another cluster.
func (s *Server) acceptRaft(conn *tls.Conn) {
	if err := s.checkRaft(s.ctx, conn); err != nil {
		_ = conn.Close() // checkRaft has reported it
		return
	}
	s.node.Handoff(conn)
}

// askOthers calls ask for all other nodes at the same time, and waits at most statusTimeout. It returns the answers,
// and the sorted ids of the nodes that gave none.
func askOthers[T any](ctx context.Context, s *Server, ask func(context.Context, rpc.PeerClient) (T, error)) (answers []T, unreachable []string) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var mu sync.Mutex // guards the results
	var wg sync.WaitGroup
	for _, n := range s.state.now().GetNodes() {
		if n.GetRemoved() || n.GetId() == s.cfg.Self.GetId() {
			continue
		}
		wg.Go(func() {
			var answer T
			conn, err := s.peers.conn(n.GetAddress())
			if err == nil {
				answer, err = ask(ctx, rpc.NewPeerClient(conn))
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				s.log.Debug("a call to another node failed", "node", n.GetId(), "error", err)
				unreachable = append(unreachable, n.GetId())
				return
			}
			answers = append(answers, answer)
		})
	}
	wg.Wait()
	slices.Sort(unreachable)
	return answers, unreachable
}
