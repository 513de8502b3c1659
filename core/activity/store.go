package activity

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// A store keeps the newest report of each source until it expires. The zero value is ready to use.
type store[Source comparable, Report any] struct {
	mu      sync.Mutex // guards the fields below
	entries map[Source]entry[Report]
	used    int // the sum of the entries' costs
}

type entry[Report any] struct {
	report   Report
	cost     int // in the unit of the store's capacity
	received time.Time
}

func (e entry[Report]) ageMS(now time.Time) uint32 {
	return uint32(max(now.Sub(e.received).Milliseconds(), 0))
}

// limits bound a store.
type limits struct {
	capacity int
	ttl      time.Duration
}

// put replaces the report of a source. It returns false if that would exceed the capacity.
func (s *store[Source, Report]) put(source Source, next entry[Report], limit limits) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Most reports replace one of the same cost, and need no pass over the others.
	if next.cost > s.entries[source].cost {
		s.expire(next.received, limit.ttl)
	}

	used := s.used - s.entries[source].cost + next.cost
	if used > limit.capacity {
		return false
	}

	if s.entries == nil {
		s.entries = map[Source]entry[Report]{}
	}
	s.entries[source] = next
	s.used = used
	return true
}

// fresh returns the entries that have not expired, in any order.
func (s *store[Source, Report]) fresh(now time.Time, limit limits) []entry[Report] {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.expire(now, limit.ttl)
	return slices.Collect(maps.Values(s.entries))
}

func (s *store[Source, Report]) expire(now time.Time, ttl time.Duration) {
	for source, stored := range s.entries {
		if now.Sub(stored.received) > ttl {
			delete(s.entries, source)
			s.used -= stored.cost
		}
	}
}
