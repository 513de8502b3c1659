package backend

import (
	"context"
	"sync"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
)

// places is a semaphore with priorities that limits the concurrent calls to a service. Each running call occupies one
// place. A free place goes to the most important class with waiting calls, and within that class the rooms take turns.
type places struct {
	mu      sync.Mutex // guards the fields below
	window  window
	used    int
	bulk    int // the part of used that bulk work has
	waiting [overload.Bulk + 1]overload.RoundRobin[*request]
}

// A request is a call's claim to a place.
type request struct {
	class      overload.Class
	position   overload.Position
	granted    chan struct{}
	concurrent int // places in use when it was granted
}

// request queues a call. The caller must call release, whether or not it gets a place.
func (p *places) request(from overload.Source) *request {
	p.mu.Lock()
	defer p.mu.Unlock()
	req := &request{class: from.Class, granted: make(chan struct{})}
	req.position = p.waiting[from.Class].Push(from.Room, req)
	p.grant()
	return req
}

// wait reports whether the request has got a place before ctx ended.
func (r *request) wait(ctx context.Context) bool {
	select {
	case <-r.granted:
		return true
	case <-ctx.Done():
		return false
	}
}

func (p *places) release(req *request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	stillWaiting := p.waiting[req.class].Remove(req.position)
	if !stillWaiting {
		p.count(req, -1)
		p.grant()
	}
}

func (p *places) recordResponse(req *request, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.window.recordResponse(req.class == overload.Bulk, took, time.Now())
}

// timedOut reports whether this edge's own calls have caused the timeout.
func (p *places) timedOut(req *request) (congested bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// The first calls of a burst began alone, and were slowed by those that followed.
	return p.window.timedOut(req.class == overload.Bulk, max(req.concurrent, p.used), time.Now())
}

// rejected reports whether this edge's own calls have made the service shed load.
func (p *places) rejected() (congested bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.window.rejected(p.used, time.Now())
}

func (p *places) grant() {
	for class := range overload.Bulk + 1 {
		q := &p.waiting[class]
		for q.Peek() != nil && p.hasPlaceFor(class) {
			req := q.Pop()
			p.count(req, 1)
			req.concurrent = p.used
			close(req.granted)
		}
	}
}

func (p *places) hasPlaceFor(class overload.Class) bool {
	bulkIsFull := class == overload.Bulk && p.bulk >= p.window.bulk
	return p.used < p.window.all && !bulkIsFull
}

func (p *places) count(req *request, n int) {
	p.used += n
	if req.class == overload.Bulk {
		p.bulk += n
	}
}
