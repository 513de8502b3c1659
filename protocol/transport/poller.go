package transport

import "sync"

// A poller gives parked connections a goroutine when they have something to read. It
// never calls a handler itself, because handlers may block.
type poller struct {
	events  *events
	workers workers
	done    sync.WaitGroup
}

// startPoller calls wake with the id of each connection that has an event. It returns nil
// on a system without epoll, or if there is no free descriptor.
func startPoller(wake func(id uint64)) *poller {
	e := openEvents()
	if e == nil {
		return nil
	}
	p := &poller{events: e}
	p.done.Go(func() { e.report(wake) })
	return p
}

// stop waits for the poller's goroutines. All of its connections must have ended.
func (p *poller) stop() {
	p.events.close()
	p.done.Wait()
	p.workers.stop()
}

// maxIdleWorkers bounds the goroutines that wait for work. Their stacks take up to 1 MB.
const maxIdleWorkers = 64

// workers run each function at once, on a goroutine that does nothing else meanwhile.
// Goroutines are reused, because growing a new stack costs more than handling a frame.
type workers struct {
	mu      sync.Mutex // guards the fields below
	idle    []chan func()
	stopped bool
	all     sync.WaitGroup
}

// run does not block. It must not be called after stop.
func (w *workers) run(f func()) {
	w.mu.Lock()
	last := len(w.idle) - 1
	if last < 0 {
		w.mu.Unlock()
		w.all.Add(1)
		go w.work(f)
		return
	}

	next := w.idle[last] // its stack is most likely still in the cache
	w.idle = w.idle[:last]
	w.mu.Unlock()
	next <- f
}

// work runs f, and then each function that run sends to this worker. stop closes the channel, which yields nil.
func (w *workers) work(f func()) {
	defer w.all.Done()
	for next := make(chan func(), 1); f != nil; f = <-next {
		f()
		if !w.markIdle(next) {
			return
		}
	}
}

// markIdle adds a worker to the idle ones, and reports whether it is still needed.
func (w *workers) markIdle(next chan func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped || len(w.idle) == maxIdleWorkers {
		return false
	}
	w.idle = append(w.idle, next)
	return true
}

// stop returns when all functions have returned and the goroutines have ended.
func (w *workers) stop() {
	w.mu.Lock()
	for _, next := range w.idle {
		close(next)
	}
	w.idle = nil
	w.stopped = true
	w.mu.Unlock()
	w.all.Wait()
}
