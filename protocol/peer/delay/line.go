// Package delay adds latency to connections, for drills, the dev server and tests. It
// keeps the order of the data, and simulates neither loss nor jitter.
package delay

import (
	"bytes"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// MaxQueued limits the queued writes of a Line. Beyond that the sender blocks. With TLS
// records of 16 KiB they are 4 MiB, enough for 100 MB/s at a delay of 40 ms.
const MaxQueued = 256

// A Line delays the writes to one destination. The zero value is ready to use. Its
// goroutine starts with the first Write and ends with Stop.
type Line struct {
	pending atomic.Int32 // writes that have not ended
	writer  sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	stopped bool
	queue   chan write    // nil before the first Write
	done    chan struct{} // closed by Stop; nil before the first Write
}

type write struct {
	data []byte
	due  time.Time
}

// Write queues a copy of p, which is written to dst after the delay and after all earlier
// writes. If that fails, dst is closed. Every call must pass the same dst.
func (l *Line) Write(dst io.WriteCloser, p []byte, delay time.Duration) (int, error) {
	l.mu.Lock()
	if l.stopped {
		l.mu.Unlock()
		return 0, net.ErrClosed
	}
	if l.queue == nil {
		l.queue = make(chan write, MaxQueued)
		l.done = make(chan struct{})
		l.writer.Go(func() { l.run(dst) })
	}
	l.mu.Unlock()

	l.pending.Add(1)
	select {
	case l.queue <- write{bytes.Clone(p), time.Now().Add(delay)}:
		return len(p), nil
	case <-l.done:
		return 0, net.ErrClosed
	}
}

// Pending reports whether a direct write to the destination could overtake a queued one.
func (l *Line) Pending() bool { return l.pending.Load() > 0 }

func (l *Line) run(dst io.WriteCloser) {
	for {
		w, ok := l.next()
		if !ok {
			return
		}
		if _, err := dst.Write(w.data); err != nil {
			select {
			case <-l.done: // the caller of Stop decides whether the peer sees the end
				return
			default:
				_ = dst.Close() // the next Read or Write fails
			}
		}
		l.pending.Add(-1)
	}
}

// next waits until the oldest write is due. It returns false if the line is stopped or drained.
func (l *Line) next() (w write, ok bool) {
	select {
	case w, ok = <-l.queue:
	case <-l.done:
	}
	if !ok {
		return write{}, false
	}

	select {
	case <-time.After(time.Until(w.due)):
		return w, true
	case <-l.done:
		return write{}, false
	}
}

// Stop discards the writes that are not due, and waits for the goroutine. It calls
// interrupt, which must unblock a write to the destination, and returns its error.
func (l *Line) Stop(interrupt func() error) error {
	l.mu.Lock()
	if !l.stopped && l.done != nil {
		close(l.done)
	}
	l.stopped = true
	l.mu.Unlock()
	defer l.writer.Wait()
	return interrupt()
}

// drain ends the goroutine after all queued writes. No Write may overlap or follow it.
func (l *Line) drain() {
	if l.queue != nil {
		close(l.queue)
	}
	l.writer.Wait()
}
