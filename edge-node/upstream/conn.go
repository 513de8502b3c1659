package upstream

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/mesh"
)

// rpcWindow is the receive window of a stream, in bytes: how much core may send before
// this edge has read it. The feed of a busy region fills it.
const rpcWindow = 1 << 20

// A conn is a gRPC connection to core. It closes when its last user has released it,
// because a read that started on one link may end after the next link has taken over.
type conn struct {
	*grpc.ClientConn

	mu    sync.Mutex // guards the field below
	users int
}

// acquire adds a user; false if the connection is closed.
func (c *conn) acquire() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.users == 0 {
		return false
	}
	c.users++
	return true
}

func (c *conn) release() {
	c.mu.Lock()
	c.users--
	last := c.users == 0
	c.mu.Unlock()
	if last {
		_ = c.Close()
	}
}

// conns has the connections to targets of a control plane. They are kept until Close,
// because a new connection would lose what gRPC has learnt about outliers.
type conns struct {
	mu   sync.Mutex // guards the field below
	kept map[string]*conn
}

// connect returns a connection with the caller as a user. Connections to an address are
// always new, so that the name is resolved again.
func (c *Client) connect(target string) (*conn, error) {
	if !mesh.Target(target) {
		cc, err := c.dial(target, c.cfg.Dial)
		return &conn{ClientConn: cc, users: 1}, err
	}

	c.conns.mu.Lock()
	defer c.conns.mu.Unlock()
	if kept := c.conns.kept[target]; kept != nil && kept.acquire() {
		return kept, nil
	}

	cc, err := c.dial(target, c.cfg.Dial)
	if err != nil {
		return nil, err
	}
	fresh := &conn{ClientConn: cc, users: 2} // the caller and conns
	c.conns.kept[target] = fresh
	return fresh, nil
}

// close releases the kept connections.
func (c *conns) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for target, kept := range c.kept {
		kept.release()
		delete(c.kept, target)
	}
}

func (c *Client) dial(target string, dial dialer.Dial) (*grpc.ClientConn, error) {
	opts := []grpc.DialOption{
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: minBackoff, Multiplier: 1.6, MaxDelay: maxBackoff}, MinConnectTimeout: connectTimeout}),
		c.cluster.DialOption(),
		grpc.WithInitialWindowSize(rpcWindow),
		grpc.WithInitialConnWindowSize(4 * rpcWindow),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(8 << 20)),
	}

	if mesh.Target(target) {
		creds, err := mesh.Credentials(c.cfg.Credentials)
		if err != nil {
			return nil, fmt.Errorf("create credentials for the mesh: %w", err)
		}
		opts = append(opts, grpc.WithTransportCredentials(creds))
		return grpc.NewClient(target, append(opts, grpc.WithContextDialer(dial))...)
	}

	opts = append(opts, grpc.WithTransportCredentials(c.cfg.Credentials), grpc.WithDisableServiceConfig(),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return c.addresses.Dial(dial)(ctx, target)
		}))
	return grpc.NewClient("passthrough:///"+target, opts...)
}

// resolveNames regularly stores the IP addresses of core nodes, so that they can be
// reached when DNS fails.
func (c *Client) resolveNames(ctx context.Context) {
	for ctx.Err() == nil {
		c.addresses.Learn(ctx, c.cfg.Lookup, slices.DeleteFunc(c.nodes(), mesh.Target))
		sleep(ctx, namesEvery/2+rand.N(namesEvery))
	}
}
