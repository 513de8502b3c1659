package dev

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/delay"
)

// A wan delays the connections between regions.
type wan struct {
	link delay.Link

	mu     sync.Mutex        // guards region
	region map[string]string // by address
}

func newWAN(oneWay time.Duration) *wan {
	return &wan{link: delay.Link{Send: oneWay, Receive: oneWay}, region: map[string]string{}}
}

// place sets the region of an address.
func (w *wan) place(address, region string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.region[address] = region
}

// dialer returns a dialer for the processes of one region. Connections to other
// regions are delayed.
func (w *wan) dialer(region string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		w.mu.Lock()
		local := w.region[address] == region
		w.mu.Unlock()
		if local {
			return conn, nil
		}
		return w.link.Wrap(conn), nil
	}
}

// close closes the delayed connections, and waits for their goroutines.
func (w *wan) close() { w.link.Close() }
