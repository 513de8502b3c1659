package crowd

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
)

// A load owns the goroutines of a set of clients.
type load struct {
	cancel   context.CancelFunc
	running  sync.WaitGroup
	firstErr atomic.Pointer[error]
}

// Close disconnects the clients, and waits for them.
func (l *load) Close() {
	l.cancel()
	l.running.Wait()
}

// Err returns the first error of any client. Under overload, errors are expected.
func (l *load) Err() error {
	if err := l.firstErr.Load(); err != nil {
		return *err
	}
	return nil
}

func (l *load) recordError(err error) { l.firstErr.CompareAndSwap(nil, &err) }

// Delays is a histogram that is safe for concurrent use. The zero value is empty.
type Delays struct {
	mu      sync.Mutex
	latency *ledger.Latency
}

// Since records the time since start, which is a result of ledger.Now.
func (d *Delays) Since(start int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.latency == nil {
		d.latency = ledger.NewLatency()
	}
	d.latency.Record(ledger.Now() - start)
}

// Take returns the percentiles, and empties the histogram.
func (d *Delays) Take() (s ledger.Summary) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.latency != nil {
		s = d.latency.Summary()
		d.latency = nil
	}
	return s
}
