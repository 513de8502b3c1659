package adapter

import (
	"crypto/sha256"
	"maps"
	"sync"
	"time"
)

// Limits of the cache. A permission that was withdrawn can still be used for
// rememberFor.
const (
	rememberFor     = 10 * time.Second
	maxCacheEntries = 1000 // responses
)

// A cache keeps Kubernetes' responses for a short time. It only stores a hash of each
// question, because a question may be a token.
type cache[A any] struct {
	mu        sync.Mutex
	responses map[[sha256.Size]byte]cacheEntry[A]
}

type cacheEntry[A any] struct {
	response A
	until    time.Time
}

func newCache[A any]() *cache[A] {
	return &cache[A]{responses: map[[sha256.Size]byte]cacheEntry[A]{}}
}

func (c *cache[A]) get(question []byte, now time.Time) (response A, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, ok := c.responses[sha256.Sum256(question)]
	if !ok || !now.Before(r.until) {
		return response, false
	}
	return r.response, true
}

func (c *cache[A]) put(question []byte, response A, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.responses) >= maxCacheEntries {
		c.evict(now)
	}
	c.responses[sha256.Sum256(question)] = cacheEntry[A]{response, now.Add(rememberFor)}
}

// evict removes expired responses or, if there are none, any one response.
func (c *cache[A]) evict(now time.Time) {
	maps.DeleteFunc(c.responses, func(_ [sha256.Size]byte, r cacheEntry[A]) bool { return !now.Before(r.until) })
	for question := range c.responses {
		if len(c.responses) < maxCacheEntries {
			return
		}
		delete(c.responses, question)
	}
}
