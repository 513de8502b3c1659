package backend

import (
	"container/list"
	"context"
	"sync"

	"github.com/barrage-im/barrage/edge-node/overload"
)

const (
	// bulkShare divides the places: bulk work gets at most one part.
	bulkShare = 4
	// minBulk is the number of places with which bulk work starts.
	minBulk = 4
)

// places limits the concurrent calls to a service. Free places go to the highest class, and to its rooms in turn.
type places struct {
	limit int // never changed

	mu        sync.Mutex // guards the fields below
	used      int
	bulk      int                          // the part of used that bulk work has
	extraBulk int                          // what bulk work may have above minBulk
	waiting   map[overload.Source]*room    // never has an empty one
	turns     [overload.Bulk + 1]list.List // of *room, by class
}

// A room has the waiting requests of one source.
type room struct {
	requests list.List
	turn     *list.Element
}

// A request is a call's claim to a place.
type request struct {
	from    overload.Source
	granted chan struct{}
	element *list.Element // nil: it has a place
}

// request queues a call. The caller must call release, whether or not it gets a place.
func (p *places) request(from overload.Source) *request {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.waiting[from]
	if r == nil {
		r = &room{}
		r.turn = p.turns[from.Class].PushBack(r)
		p.waiting[from] = r
	}
	req := &request{from: from, granted: make(chan struct{})}
	req.element = r.requests.PushBack(req)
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
	if req.element != nil {
		p.dequeue(req)
		return
	}
	p.count(req, -1)
	p.grant()
}

// adaptBulk gives bulk work one more place after a prompt response, and halves them after a late one. So an import does
// not push the service over the deadline of live chat.
func (p *places) adaptBulk(prompt bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if prompt {
		p.extraBulk = min(p.extraBulk+1, p.limit/bulkShare)
	} else {
		p.extraBulk /= 2
	}
}

func (p *places) grant() {
	maxBulk := max(min(minBulk+p.extraBulk, p.limit/bulkShare), 1)
	for class := range overload.Bulk + 1 {
		turns := &p.turns[class]
		for turns.Len() > 0 && p.used < p.limit && (class != overload.Bulk || p.bulk < maxBulk) {
			r := turns.Front().Value.(*room)
			turns.MoveToBack(r.turn)
			req := r.requests.Front().Value.(*request)
			p.dequeue(req)
			p.count(req, 1)
			close(req.granted)
		}
	}
}

func (p *places) count(req *request, n int) {
	p.used += n
	if req.from.Class == overload.Bulk {
		p.bulk += n
	}
}

func (p *places) dequeue(req *request) {
	r := p.waiting[req.from]
	r.requests.Remove(req.element)
	req.element = nil
	if r.requests.Len() == 0 {
		p.turns[req.from.Class].Remove(r.turn)
		delete(p.waiting, req.from)
	}
}
