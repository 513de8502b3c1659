// Package peers is how a core node calls the other nodes: it keeps one gRPC connection to each, queries all of them at
// once, and sends commands to control's leader.
package peers

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/peer/alive"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Pool keeps the gRPC connections to other nodes. They are made when they are first needed.
type Pool struct {
	shards *shards.Set
	creds  *pki.Credentials
	dial   dialer.Dial
	opts   []grpc.DialOption
	log    *slog.Logger

	mu     sync.Mutex // guards the fields below
	conns  map[string]pooledConn
	closed bool
}

// A pooledConn leads to the node that had its address when it was made, even if that node has moved: see package addressbook.
type pooledConn struct {
	*grpc.ClientConn
	owner string // see ownerOf
}

// ownerOf returns the name of the member that is recorded at an address, or "".
func ownerOf(state *rpc.ControlState, address string) string {
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() && n.GetAddress() == address {
			return shards.BaseName(n.GetId())
		}
	}
	return ""
}

// NewPool returns a pool without connections.
func NewPool(set *shards.Set, creds *pki.Credentials, dial dialer.Dial, log *slog.Logger, opts ...grpc.DialOption) *Pool {
	return &Pool{shards: set, creds: creds, dial: dial, opts: opts, log: log, conns: map[string]pooledConn{}}
}

// Conn returns the connection to the node at an address. The pool closes it.
func (p *Pool) Conn(address string) (*grpc.ClientConn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, fmt.Errorf("connect to node at %s: %w", address, net.ErrClosed)
	}
	if c, exists := p.conns[address]; exists {
		return c.ClientConn, nil
	}

	c, err := Dial(address, p.creds, p.dial, p.opts...)
	if err != nil {
		return nil, fmt.Errorf("connect to node at %s: %w", address, err)
	}
	p.conns[address] = pooledConn{ClientConn: c, owner: ownerOf(p.shards.State(), address)}
	return c, nil
}

// IsMember reports whether a member of the cluster is recorded at an address.
func (p *Pool) IsMember(address string) bool { return ownerOf(p.shards.State(), address) != "" }

// Prune closes the connections to nodes that are not in the control state, and those whose address has changed hands.
func (p *Pool) Prune(state *rpc.ControlState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for address, c := range p.conns {
		owner := ownerOf(state, address)
		if owner == "" || c.owner != "" && c.owner != owner {
			_ = c.Close()
			delete(p.conns, address)
			continue
		}

		// A connection to a seed is older than the record of its node.
		c.owner = owner
		p.conns[address] = c
	}
}

// Close closes all connections. Conn opens no more after that.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()

	p.Prune(nil)
}

// Statuses queries all other nodes for their status: see CallOthers.
func (p *Pool) Statuses(ctx context.Context) (nodes []*rpc.NodeStatus, unreachable []string) {
	return CallOthers(ctx, p, func(ctx context.Context, peer rpc.PeerClient) (*rpc.NodeStatus, error) {
		return peer.Status(ctx, &rpc.StatusRequest{})
	})
}

// CallOthers calls request for all other nodes at the same time, and waits at most call.StatusTimeout. It returns the responses,
// and the sorted ids of the nodes that gave none.
func CallOthers[T any](ctx context.Context, p *Pool, request func(context.Context, rpc.PeerClient) (T, error)) (responses []T, unreachable []string) {
	ctx, cancel := context.WithTimeout(ctx, call.StatusTimeout)
	defer cancel()

	var mu sync.Mutex // guards the results
	var wg sync.WaitGroup
	for _, n := range p.others() {
		wg.Go(func() {
			var response T
			conn, err := p.Conn(n.GetAddress())
			if err == nil {
				response, err = request(ctx, rpc.NewPeerClient(conn))
			}

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				p.log.Debug("a call to another node failed", "node", n.GetId(), "error", err)
				unreachable = append(unreachable, n.GetId())
				return
			}
			responses = append(responses, response)
		})
	}

	wg.Wait()
	slices.Sort(unreachable)
	return responses, unreachable
}

// others returns the members of the cluster, without this node.
func (p *Pool) others() []*rpc.Node {
	return slices.DeleteFunc(slices.Clone(p.shards.State().GetNodes()), func(n *rpc.Node) bool {
		return n.GetRemoved() || n.GetId() == p.shards.Self().GetId()
	})
}

// Dial makes a gRPC connection to a core node, which reconnects by itself. A nil dial means TCP.
func Dial(address string, creds *pki.Credentials, dial func(context.Context, string) (net.Conn, error), more ...grpc.DialOption) (*grpc.ClientConn, error) {
	opts := []grpc.DialOption{
		grpc.WithTransportCredentials(alive.Credentials(credentials.NewTLS(creds.ClientConfig(pki.Core, call.ALPN)), call.Silence)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: call.HandshakeTimeout,
		}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(call.MaxMessage), grpc.MaxCallSendMsgSize(call.MaxMessage)),
		grpc.WithInitialWindowSize(call.Window),
		grpc.WithInitialConnWindowSize(4 * call.Window),
		grpc.WithDisableServiceConfig(),
		grpc.WithNoProxy(),
	}
	if dial != nil {
		opts = append(opts, grpc.WithContextDialer(dial))
	}
	return grpc.NewClient("passthrough:///"+address, append(opts, more...)...)
}

// Naming makes every call of a connection name a cluster, or clusterid.None.
func Naming(cluster string) grpc.DialOption {
	var pin clusterid.Pin
	_ = pin.Accept(cluster, nil) // a new pin accepts any cluster
	return pin.DialOption()
}
