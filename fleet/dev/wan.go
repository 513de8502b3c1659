package dev

import (
	"context"
	"net"
	"sync"
	"time"
)

const (
	// chunk is the size of one read, in bytes.
	chunk = 64 << 10
	// inFlight limits the chunks that are under way in one direction. A connection
	// therefore buffers at most 4 MiB in each direction, enough for 100 MB/s at 40
	// ms. Beyond that the sender waits, as on a real line.
	inFlight = 64
)

// A wan delays the data between regions and keeps its order. It has no other limits.
type wan struct {
	delay time.Duration

	wg sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	region map[string]string
	ends   map[net.Conn]struct{}
	closed bool
}

func newWAN(delay time.Duration) *wan {
	return &wan{delay: delay, region: map[string]string{}, ends: map[net.Conn]struct{}{}}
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
		far, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		w.mu.Lock()
		local := w.region[address] == region
		w.mu.Unlock()
		if local || w.delay == 0 {
			return far, nil
		}
		return w.withDelay(far), nil
	}
}

// withDelay returns the near end of a delayed connection to far.
func (w *wan) withDelay(far net.Conn) net.Conn {
	near, end := net.Pipe()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		far.Close()
		end.Close()
		return near
	}
	w.ends[far], w.ends[end] = struct{}{}, struct{}{}
	w.wg.Go(func() { w.carry(end, far) })
	w.wg.Go(func() { w.carry(far, end) })
	return addressed{near, far}
}

// addressed is a pipe with the addresses of the real connection.
type addressed struct {
	net.Conn
	far net.Conn
}

func (a addressed) LocalAddr() net.Addr  { return a.far.LocalAddr() }
func (a addressed) RemoteAddr() net.Addr { return a.far.RemoteAddr() }

type parcel struct {
	data []byte
	due  time.Time
}

// carry copies data from one end to the other with a delay of w.delay. When either
// end is closed, it closes both.
func (w *wan) carry(from, to net.Conn) {
	parcels := make(chan parcel, inFlight)
	var reader sync.WaitGroup
	reader.Go(func() {
		defer close(parcels)
		for {
			buffer := make([]byte, chunk)
			n, err := from.Read(buffer)
			if n > 0 {
				parcels <- parcel{buffer[:n:n], time.Now().Add(w.delay)}
			}
			if err != nil {
				return
			}
		}
	})
	broken := false
	for p := range parcels {
		if broken {
			continue // keep receiving, because the reader must not block on a full channel
		}
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.data); err != nil {
			broken = true
			from.Close()
		}
	}
	reader.Wait()
	from.Close()
	to.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.ends, from)
	delete(w.ends, to)
}

// close closes every connection, and waits until all goroutines have ended.
func (w *wan) close() {
	w.mu.Lock()
	w.closed = true
	for end := range w.ends {
		end.Close()
	}
	w.mu.Unlock()
	w.wg.Wait()
}
