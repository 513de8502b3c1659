package port

import (
	"context"
	"net"
	"sync"

	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A fallbackDialer connects to other nodes by name. If that does not succeed at once, it also tries the IP address
// from which the node last connected to this one. A pod that was moved has a new address, and resolvers may return
// the old one for up to a minute.
type fallbackDialer struct {
	dial  dialer.Dial
	state func() *rpc.ControlState

	mu   sync.Mutex        // guards the field below
	seen map[string]string // last known IP address, by the name in the node's certificate
}

// learn stores the IP address from which a core node last connected.
func (f *fallbackDialer) learn(name string, from net.Addr) {
	host, _, err := net.SplitHostPort(from.String())
	if err != nil {
		return // not a network address
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seen[name] = host
}

// lastKnown returns a second address to try for a node: the IP address from which it last connected, with the port of its
// advertised address. It returns "" if the node has not connected yet, or if the result would equal address.
func (f *fallbackDialer) lastKnown(address string) string {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return ""
	}
	for _, n := range f.state().GetNodes() {
		if n.GetAddress() != address || n.GetRemoved() {
			continue
		}
		f.mu.Lock()
		ip := f.seen[shards.BaseName(n.GetId())]
		f.mu.Unlock()
		if at := net.JoinHostPort(ip, port); ip != "" && at != address {
			return at
		}
	}
	return ""
}

// Dial connects to the node with an address.
func (f *fallbackDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	if other := f.lastKnown(address); other != "" {
		return dialer.Race(ctx, f.dial, address, other)
	}
	return f.dial(ctx, address)
}
