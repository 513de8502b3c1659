package limit

import (
	"sync"

	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

// Counter bounds how many things each key may use at the same time, for example
// connections per address.
//
// Keys that use nothing are not stored. If maxKeys keys use something, a new key is
// refused, so memory is bounded.
type Counter struct {
	// Set by NewCounter, never changed.
	limit   int32 // per key; 0 or less: no limit, nothing is counted
	maxKeys int   // per stripe

	stripe [stripes]counterStripe
}

type counterStripe struct {
	mu     sync.Mutex       // guards the fields below
	counts map[string]int32 // > 0
	peak   shrink.Peak      // of counts
	_      [64]byte         // keeps neighbours' locks off this cache line
}

// NewCounter returns a counter that allows each key to use up to limit. A limit of 0 or
// less allows everything. maxKeys is rounded up to a multiple of the number of stripes.
func NewCounter(limit, maxKeys int) *Counter {
	c := &Counter{limit: int32(min(limit, 1<<31-1)), maxKeys: perStripe(maxKeys)}
	for i := range c.stripe {
		c.stripe[i].counts = map[string]int32{}
	}
	return c
}

// Acquire counts one more for the key, and returns false at the limit. Each successful
// call needs one Release.
func (c *Counter) Acquire(key string) bool {
	if c.limit <= 0 {
		return true
	}
	s := &c.stripe[stripeOf(key)]
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.counts[key]
	if n >= c.limit || n == 0 && len(s.counts) >= c.maxKeys {
		return false
	}
	s.counts[key] = n + 1
	return true
}

// Release undoes one successful Acquire.
func (c *Counter) Release(key string) {
	if c.limit <= 0 {
		return
	}
	s := &c.stripe[stripeOf(key)]
	s.mu.Lock()
	defer s.mu.Unlock()
	switch n := s.counts[key]; n {
	case 0:
		panic("limit: Release without Acquire for " + key)
	case 1:
		shrink.Delete(&s.counts, &s.peak, key)
	default:
		s.counts[key] = n - 1
	}
}

// Count returns how many the key uses.
func (c *Counter) Count(key string) int {
	s := &c.stripe[stripeOf(key)]
	s.mu.Lock()
	defer s.mu.Unlock()
	return int(s.counts[key])
}
