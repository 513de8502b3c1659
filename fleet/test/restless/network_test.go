//go:build unix

package restless

import (
	"context"
	"net"
	"sync"
	"testing"
)

// A gate makes callers wait while it is closed. The zero value is open.
type gate struct {
	mu     sync.Mutex    // guards opened
	opened chan struct{} // nil while the gate is open
}

func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened == nil {
		g.opened = make(chan struct{})
	}
}

func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

func (g *gate) wait(ctx context.Context) {
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()
	if opened == nil {
		return
	}

	select {
	case <-opened:
	case <-ctx.Done():
	}
}

// A network carries the connections of one viewer.
type network struct {
	// routes maps the address of each edge to one that reaches it over this network. An SDK learns
	// addresses from the edges, so its driver translates them whenever it connects.
	routes  map[string]string
	traffic gate

	mu          sync.Mutex // guards connections
	connections map[net.Conn]context.CancelFunc
}

func startNetwork(t *testing.T, edges []string) *network {
	n := &network{routes: map[string]string{}, connections: map[net.Conn]context.CancelFunc{}}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)

	for _, edge := range edges {
		listener := listen(t)
		t.Cleanup(func() { _ = listener.Close() })
		n.routes[edge] = listener.Addr().String()

		running.Go(func() {
			for {
				client, err := listener.Accept()
				if err != nil {
					return
				}
				running.Go(func() { n.forward(t.Context(), client, edge) })
			}
		})
	}
	return n
}

func (n *network) forward(ctx context.Context, client net.Conn, edge string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = client.Close() })

	n.mu.Lock()
	n.connections[client] = cancel
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.connections, client)
	}()

	server, err := new(net.Dialer).DialContext(ctx, "tcp", edge)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })

	var copying sync.WaitGroup
	for from, to := range map[net.Conn]net.Conn{client: server, server: client} {
		copying.Go(func() {
			defer cancel()
			n.copy(ctx, from, to)
		})
	}
	copying.Wait()
}

func (n *network) copy(ctx context.Context, from, to net.Conn) {
	buffer := make([]byte, 16<<10)
	for {
		length, readErr := from.Read(buffer)
		n.traffic.wait(ctx)
		if readErr != nil || ctx.Err() != nil {
			return
		}
		if _, err := to.Write(buffer[:length]); err != nil {
			return
		}
	}
}

// cut ends all connections, and loses what they had buffered.
func (n *network) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, cancel := range n.connections {
		cancel()
	}
}

func (n *network) isIdle() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.connections) == 0
}
