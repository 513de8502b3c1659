package hub

import (
	"context"
	"sync"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
)

const (
	// pollEvery is the shortest interval between two reads of a poll. It bounds what one room on one edge costs core.
	pollEvery = 100 * time.Millisecond
	// maxPollInterval is the longest one, on an edge that is short of CPU time.
	maxPollInterval = time.Second
)

// A poll shares a read of a room's current state among any number of callers. Each caller gets the result of a read that
// began after it asked, so the result is as new as that of a read of its own. Only one read runs at a time.
type poll[T any] struct {
	// Set when made, never changed.
	servesPages bool // its callers go on to bulk work
	commits     bool // its read is a command that waits for the leader, and its callers bound the concurrent ones

	mu        sync.Mutex                       // guards the fields below
	waiters   []func(T, error)                 // for the next read
	read      func(context.Context) (T, error) // of the first waiter
	busy      bool                             // a read is scheduled or running
	startedAt time.Time                        // of the latest read
}

// ask calls done with the result of the next read. That is the read of the first caller who waits for it. done must not block.
func (p *poll[T]) ask(h *Hub, read func(context.Context) (T, error), done func(T, error)) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if len(p.waiters) == 0 {
		p.read = read
	}
	p.waiters = append(p.waiters, done)
	if !p.busy {
		p.schedule(h)
	}
}

// await is ask for a caller that can wait.
func (p *poll[T]) await(ctx context.Context, h *Hub, read func(context.Context) (T, error)) (T, error) {
	type outcome struct {
		result T
		err    error
	}
	done := make(chan outcome, 1)
	p.ask(h, read, func(result T, err error) { done <- outcome{result, err} })

	select {
	case o := <-done:
		return o.result, o.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

// isIdle reports whether a new poll would behave the same.
func (p *poll[T]) isIdle(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.busy && now.Sub(p.startedAt) >= pollEvery
}

// schedule queues the next read when it is due. Caller holds mu.
func (p *poll[T]) schedule(h *Hub) {
	p.busy = true

	// While the pages of earlier polls still wait for CPU time, another poll would only lengthen their queue.
	interval := pollEvery
	if p.servesPages {
		interval = min(max(h.cfg.Overload.Delay(overload.Bulk), pollEvery), maxPollInterval)
	}
	time.AfterFunc(time.Until(p.startedAt.Add(interval)), func() {
		h.reads.put(func(ctx context.Context) {
			// The leader may be far away or missing, so a command must not keep its place in the window of reads.
			if p.commits {
				h.done.Go(func() { p.run(ctx, h) })
				return
			}
			p.run(ctx, h)
		})
	})
}

func (p *poll[T]) run(ctx context.Context, h *Hub) {
	p.mu.Lock()
	waiters := p.waiters
	read := p.read
	p.waiters = nil
	p.read = nil
	p.startedAt = h.now()
	p.mu.Unlock()

	result, err := read(ctx)
	for _, done := range waiters {
		done(result, err)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy = false
	if len(p.waiters) > 0 {
		p.schedule(h)
	}
}
