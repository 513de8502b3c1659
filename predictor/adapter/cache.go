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
	rememberFor  = 10 * time.Second
	rememberMost = 1000 // answers
)

// A cache keeps Kubernetes' answers for a short time. It only stores a hash of each
// question, because a question may be a token.
type cache[A any] struct {
	mu      sync.Mutex
	answers map[[sha256.Size]byte]remembered[A]
}

type remembered[A any] struct {
	answer A
	until  time.Time
}

func newCache[A any]() *cache[A] {
	return &cache[A]{answers: map[[sha256.Size]byte]remembered[A]{}}
}

func (c *cache[A]) get(question []byte, now time.Time) (answer A, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, ok := c.answers[sha256.Sum256(question)]
	if !ok || !now.Before(r.until) {
		return answer, false
	}
	return r.answer, true
}

func (c *cache[A]) put(question []byte, answer A, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.answers) >= rememberMost {
		c.makeRoom(now)
	}
	c.answers[sha256.Sum256(question)] = remembered[A]{answer, now.Add(rememberFor)}
}

// makeRoom removes expired answers or, if there are none, any one answer.
func (c *cache[A]) makeRoom(now time.Time) {
	maps.DeleteFunc(c.answers, func(_ [sha256.Size]byte, r remembered[A]) bool { return !now.Before(r.until) })
	for question := range c.answers {
		if len(c.answers) < rememberMost {
			return
		}
		delete(c.answers, question)
	}
}
