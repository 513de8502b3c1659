package hub

import (
	"context"
	"sync"
	"time"
)

const (
	// Core counts as near if a read takes up to nearRead. Config.Readers is the number of concurrent reads in that case.
	nearRead = 5 * time.Millisecond
	// maxReadFactor bounds how many more reads run at once for a core node that is far away.
	maxReadFactor = 32
	// The duration of the fastest read estimates the distance to core. After distanceLasts, it is measured again.
	distanceLasts = time.Minute
)

// A readWindow bounds the concurrent reads from core. A read from a distant node spends most
// of its time on the way. So the window grows with the distance, and the node has about as
// many reads to do at once as a near one. Reads that are slow because core is busy do not
// widen it: only the shortest one counts.
type readWindow struct {
	near  int           // Config.Readers
	freed chan struct{} // capacity 1: a read has ended

	mu       sync.Mutex // guards the fields below
	running  int
	shortest time.Duration // duration of the fastest successful read; 0: there was none
	measured time.Time     // when that read ended
}

// enter waits until another read may start. Only one goroutine may call it.
func (w *readWindow) enter(ctx context.Context) bool {
	for {
		w.mu.Lock()
		distanceFactor := min(max(int(w.shortest/nearRead), 1), maxReadFactor)
		free := w.running < w.near*distanceFactor
		if free {
			w.running++
		}
		w.mu.Unlock()
		if free {
			return true
		}

		select {
		case <-w.freed:
		case <-ctx.Done():
			return false
		}
	}
}

func (w *readWindow) leave() {
	w.mu.Lock()
	w.running--
	w.mu.Unlock()

	select {
	case w.freed <- struct{}{}:
	default:
	}
}

// succeeded notes the duration of a read.
func (w *readWindow) succeeded(began time.Time) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()

	// Replace an old measurement only while few reads run. Otherwise this one may have waited for them.
	stale := now.Sub(w.measured) > distanceLasts && w.running <= w.near
	if took := now.Sub(began); stale || took < w.shortest {
		w.shortest, w.measured = took, now
	}
}

// runReads serves each job in a goroutine of its own, until the hub is closed.
func (h *Hub) runReads(ctx context.Context) {
	h.reads.run(func(j job) {
		if h.window.enter(ctx) {
			h.done.Go(func() {
				defer h.window.leave()
				j(ctx)
			})
		}
	})
}
