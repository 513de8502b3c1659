// Package limit has limits per key: for rates, and for how many things a key uses at the
// same time. The number of keys is not limited, but the memory is. The package does not
// know what a key is (an address, a user, a room), or what happens to a refused request.
package limit

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// stripes is the number of locks that share a table's keys. With 16, goroutines on
// different cores rarely wait for the same lock, and a small maxKeys can still be
// divided.
const stripes = 16

// fullWait is the wait for a new key when the table is full. After it the table searches
// for idle keys again.
const fullWait = time.Second

// slowest bounds the time that a bucket needs to fill, so that sums cannot overflow.
const slowest = 365 * 24 * time.Hour

var seed = maphash.MakeSeed()

// Table has a token bucket per key. A bucket has up to burst tokens and gains rate
// tokens per second. A key that is not in the table has a full bucket.
//
// The table stores at most maxKeys keys. When it is full, a new key replaces one whose
// bucket is full again, which changes no result. If there is none, because all keys are
// in use, the new key is refused. If it were allowed, a flood of new keys would disable
// the limit.
type Table struct {
	// Set by NewTable, never changed.
	cost int64 // nanoseconds until one token is regained; 0: no limit
	full int64 // nanoseconds after which an empty bucket is full, >= cost
	max  int   // keys per stripe

	stripe [stripes]tableStripe
}

type tableStripe struct {
	mu      sync.Mutex // guards the fields below
	index   map[string]int32
	peak    shrink.Peak // of index
	buckets []bucket    // dense; index points into it
	hand    int         // where the next search for an idle bucket starts
	_       [64]byte    // keeps neighbours' locks off this cache line
}

type bucket struct {
	key string
	// fullAt is when the bucket is full again. It is the whole state: at the time now,
	// rate × (fullAt − now) tokens are missing.
	fullAt int64 // nanoseconds of the caller's clock
}

// evictLooks bounds how many buckets are checked in a search for an idle one.
const evictLooks = 32

// NewTable returns a table. A rate of 0 or less allows everything. burst is at least 1.
// maxKeys is rounded up to a multiple of the number of stripes.
func NewTable(rate float64, burst, maxKeys int) *Table {
	t := &Table{max: perStripe(maxKeys)}
	if rate > 0 {
		cost := min(float64(time.Second)/rate, float64(slowest))
		t.cost = max(int64(cost), 1)
		t.full = int64(min(cost*float64(max(burst, 1)), float64(slowest)))
		t.full = max(t.full, t.cost)
	}
	for i := range t.stripe {
		t.stripe[i].index = map[string]int32{}
	}
	return t
}

func perStripe(keys int) int { return max((keys+stripes-1)/stripes, 1) }

func stripeOf(key string) uint64 { return maphash.String(seed, key) % stripes }

// Allow takes one token from the key's bucket. If there is none, it returns false and the
// time until there is one. now should not be much earlier than in a previous call: then
// the bucket fills later, but nothing else breaks.
func (t *Table) Allow(key string, now time.Time) (bool, time.Duration) {
	return t.AllowN(key, 1, now)
}

// AllowN is Allow for n tokens, at most burst. It takes all of them or none.
func (t *Table) AllowN(key string, n int, now time.Time) (bool, time.Duration) {
	return t.take(key, n, now, false)
}

// Charge takes n tokens for work that is already done. Missing ones become a debt, and the key is refused until it is paid.
func (t *Table) Charge(key string, n int, now time.Time) { t.take(key, n, now, true) }

func (t *Table) take(key string, n int, now time.Time, onCredit bool) (bool, time.Duration) {
	if t.cost == 0 {
		return true, 0
	}

	at := steady.Nano(now)
	s := &t.stripe[stripeOf(key)]
	s.mu.Lock()
	defer s.mu.Unlock()

	i, known := s.index[key]
	if !known {
		slot, ok := s.place(t.max, at)
		if !ok {
			return false, fullWait
		}
		i = slot
		s.buckets[i] = bucket{key: key, fullAt: at}
		s.index[key] = i
	}

	b := &s.buckets[i]
	fullAt := max(b.fullAt, at) + int64(n)*t.cost
	// A bucket may miss at most burst tokens.
	if over := fullAt - at - t.full; over > 0 && !onCredit {
		return false, time.Duration(over)
	}
	b.fullAt = fullAt
	return true, 0
}

// place returns a slot for a new key: a new one, or the slot of an idle key.
func (s *tableStripe) place(limit int, at int64) (int32, bool) {
	if len(s.buckets) < limit {
		s.buckets = append(s.buckets, bucket{})
		return int32(len(s.buckets) - 1), true
	}

	for range min(evictLooks, len(s.buckets)) {
		s.hand = (s.hand + 1) % len(s.buckets)
		if b := &s.buckets[s.hand]; b.fullAt <= at {
			delete(s.index, b.key)
			return int32(s.hand), true
		}
	}
	return 0, false
}

// Len returns the number of stored keys.
func (t *Table) Len() int {
	n := 0
	for i := range t.stripe {
		s := &t.stripe[i]
		s.mu.Lock()
		n += len(s.buckets)
		s.mu.Unlock()
	}
	return n
}
