package tracks

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/barrage-im/barrage/edge-node/limit"
	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A cache is an LRU cache of responses. Concurrent requests for the same response share one read from core.
// Only the caller who starts that read is charged for it in the limits.
type cache struct {
	// Set by newCache, never changed.
	read     readFunc
	maxBytes int
	rates    *limit.Table   // by caller
	running  *limit.Counter // reads, by caller
	met      *metrics

	mu      sync.Mutex              // guards the fields below
	entries map[query]*list.Element // the elements of the list below
	recent  list.List               // of *entry; the most recently used one first
	bytes   int                     // of entries, at most maxBytes
	flights map[query]*flight       // at most maxReads+spareReads
}

type readFunc func(context.Context, *rpc.TrackRequest) (*rpc.TrackPage, *protocol.Error)

// An entry is a cached response. It never changes: a refresh replaces it.
type entry struct {
	*response
	query     query
	version   uint64    // core's version of the page; a refresh sends it, so that core can reply "unchanged"
	head      uint64    // the response includes the room's messages up to this seq
	fetchedAt time.Time // when the last read began that returned or confirmed the response
	freshFor  time.Duration
}

// A flight is a read from core. The other fields are set when done is closed.
type flight struct {
	done  chan struct{}
	entry *entry // nil: see err
	err   *protocol.Error
}

func newCache(read readFunc, maxBytes int, rates *limit.Table, met *metrics) *cache {
	return &cache{
		read: read, maxBytes: maxBytes, rates: rates, running: limit.NewCounter(maxCallerReads, maxCallers), met: met,
		entries: map[query]*list.Element{}, flights: map[query]*flight{},
	}
}

// get returns the response to a query. The function caller returns the key under which the requester is limited, or ""
// if no limit applies. It is called only if this request has to start a read from core.
func (c *cache) get(ctx context.Context, q query, caller func() string) (*response, *protocol.Error) {
	c.mu.Lock()
	old := c.find(q)
	if old != nil && time.Since(old.fetchedAt) < old.freshFor {
		c.mu.Unlock()
		return old.response, nil
	}

	f, alreadyReading := c.flights[q]
	var callerKey string
	var err *protocol.Error
	if !alreadyReading {
		callerKey = caller()
		f, err = c.begin(q, callerKey)
	}
	c.mu.Unlock()

	if err == nil {
		if !alreadyReading {
			c.fetch(context.WithoutCancel(ctx), f, q, old, callerKey) // others wait for it too; the read has its own timeout
		}
		<-f.done
		if f.entry != nil {
			return f.entry.response, nil
		}
		err = f.err
	}

	// A stale response is better than a temporary error.
	if old != nil && err.Code.Temporary() && time.Since(old.fetchedAt) < maxStale {
		c.met.stale.Inc()
		return old.response, nil
	}
	return nil, err
}

// begin adds a flight, if the limits allow it. Caller holds mu.
func (c *cache) begin(q query, callerKey string) (*flight, *protocol.Error) {
	if err := c.admit(q.room, callerKey); err != nil {
		c.met.reads.WithLabelValues(readLimited).Inc()
		return nil, err
	}
	// The error is preset to Unavailable, so that waiters get one even if the read panics.
	f := &flight{done: make(chan struct{}), err: rooms.AsError(nil)}
	c.flights[q] = f
	return f, nil
}

// isReading reports whether a track has a flight. Caller holds mu.
func (c *cache) isReading(room string) bool {
	for q := range c.flights {
		if q.room == room {
			return true
		}
	}
	return false
}

// admit checks whether another read may start, and charges it to callerKey. Caller holds mu.
func (c *cache) admit(room, callerKey string) *protocol.Error {
	const slowDown = "too many requests for comments that are not cached; slow down, and ask for the same segments as other viewers"
	// The spare reads are reserved for tracks without a running read, so that a busy track cannot lock them out.
	if len(c.flights) >= maxReads+spareReads || len(c.flights) >= maxReads && c.isReading(room) {
		return &protocol.Error{Code: protocol.Overloaded, Message: "too many segments are being read; try again", RetryAfter: 500}
	}
	if callerKey == "" {
		return nil
	}
	if ok, wait := c.rates.Allow(callerKey, time.Now()); !ok {
		return &protocol.Error{Code: protocol.RateLimited, Message: slowDown, RetryAfter: wait.Milliseconds() + 1}
	}
	if !c.running.Acquire(callerKey) {
		return &protocol.Error{Code: protocol.RateLimited, Message: slowDown, RetryAfter: 500}
	}
	return nil
}

// fetch reads from core, and ends the flight. old may be nil.
func (c *cache) fetch(ctx context.Context, f *flight, q query, old *entry, callerKey string) {
	defer c.end(f, q, callerKey)
	req := q.request()
	if old != nil {
		req.Known = old.version
	}

	fetchedAt := time.Now()
	page, err := c.read(ctx, req)
	switch {
	case err != nil:
		c.met.reads.WithLabelValues(readFailed).Inc()
		f.err = err
	case old != nil && page.GetUnchanged():
		c.met.reads.WithLabelValues(readUnchanged).Inc()
		f.entry = &entry{old.response, q, old.version, max(old.head, page.GetHead()), fetchedAt, old.freshFor}
		// Only this format contains the head, which can advance while the comments stay the same.
		if q.format == commentsJSON && f.entry.head != old.head {
			f.entry.response = newResponse(replaceHead(old.body(), old.head, f.entry.head))
		}
	default:
		c.met.reads.WithLabelValues(readFull).Inc()
		// A page with many comments is expensive for core. So it stays fresh for longer, and costs the caller more.
		fresh := min(minFresh+time.Duration(page.GetTotal())*freshPerComment, maxFresh)
		f.entry = &entry{newResponse(q.format.encode(q, page)), q, page.GetVersion(), page.GetHead(), fetchedAt, fresh}
		if callerKey != "" {
			c.rates.Charge(callerKey, int(page.GetTotal()/commentsPerToken), time.Now())
		}
	}
}

// end completes a flight: it wakes the waiters and caches the result, if there is one and it fits.
func (c *cache) end(f *flight, q query, callerKey string) {
	if callerKey != "" {
		c.running.Release(callerKey)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.flights, q)
	close(f.done)
	if f.entry == nil {
		return
	}

	if element := c.entries[q]; element != nil {
		c.remove(element)
	}
	if f.entry.bytes() > c.maxBytes {
		return
	}
	c.entries[q] = c.recent.PushFront(f.entry)
	c.grow(f.entry.bytes())
	for c.bytes > c.maxBytes {
		c.remove(c.recent.Back())
	}
}

func (c *cache) shrink(targetBytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.bytes > targetBytes {
		c.remove(c.recent.Back())
	}
}

func (c *cache) sweep(now time.Time) {
	c.rates.Sweep(now)
	c.mu.Lock()
	defer c.mu.Unlock()
	for element := c.recent.Back(); element != nil && now.Sub(entryOf(element).fetchedAt) > keepFor; element = c.recent.Back() {
		c.remove(element)
	}
}

// find returns an entry and marks it as used, or returns nil. Caller holds mu, also for remove and grow.
func (c *cache) find(q query) *entry {
	element := c.entries[q]
	if element == nil {
		return nil
	}
	c.recent.MoveToFront(element)
	return entryOf(element)
}

func (c *cache) remove(element *list.Element) {
	e := entryOf(element)
	c.recent.Remove(element)
	delete(c.entries, e.query)
	c.grow(-e.bytes())
}

// grow adds to the recorded size of the cache. The argument is negative when an entry is removed.
func (c *cache) grow(bytes int) {
	c.bytes += bytes
	c.met.bytes.Set(float64(c.bytes))
}

func entryOf(element *list.Element) *entry {
	e, _ := element.Value.(*entry)
	return e
}

func (e *entry) bytes() int { return cap(e.zipped) + entryBytes }
