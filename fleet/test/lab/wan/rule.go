//go:build linux

package wan

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// A Rule says what happens to packets in one direction between two regions. The zero Rule
// passes them on at once.
type Rule struct {
	Delay  time.Duration `json:"delay,omitempty"`  // one way
	Jitter time.Duration `json:"jitter,omitempty"` // added to Delay, uniformly from 0 to this; order is kept
	Loss   float64       `json:"loss,omitempty"`   // share of packets, 0 to 1
	Rate   float64       `json:"rate,omitempty"`   // bytes a second; 0: unlimited
}

// Check returns an error if a rule is invalid.
func (r Rule) Check() error {
	// The negated comparisons also reject NaN.
	switch {
	case r.Delay < 0 || r.Jitter < 0:
		return fmt.Errorf("delay %s, jitter %s: want 0 or more", r.Delay, r.Jitter)
	case r.Delay+r.Jitter > time.Minute:
		return fmt.Errorf("delay %s and jitter %s: want at most a minute", r.Delay, r.Jitter)
	case !(r.Loss >= 0 && r.Loss <= 1):
		return fmt.Errorf("loss %v: want 0 to 1", r.Loss)
	case !(r.Rate >= 0):
		return fmt.Errorf("rate %v: want 0 or more", r.Rate)
	}
	return nil
}

// queueTime is how long packets may wait for bandwidth before further ones are dropped.
// About a tenth of a second is usual for routers.
const queueTime = 100 * time.Millisecond

// A shaper applies a Rule to the packets of one direction, one after another.
type shaper struct {
	rng  *rand.Rand
	free time.Time // when all accepted packets have been sent
	last time.Time // when the previous packet arrives
}

// next says when a packet of size bytes that enters at now arrives, or that it
// is lost.
func (s *shaper) next(r Rule, size int, now time.Time) (arrives time.Time, ok bool) {
	if r.Loss > 0 && s.rng.Float64() < r.Loss {
		return time.Time{}, false
	}

	// With a limited rate, the packet waits until the earlier ones have been sent.
	sent := now
	if r.Rate > 0 {
		start := now
		if s.free.After(now) {
			start = s.free
		}
		if start.Sub(now) > queueTime {
			return time.Time{}, false
		}
		sent = start.Add(time.Duration(float64(size) / r.Rate * float64(time.Second)))
		s.free = sent
	}

	arrives = sent.Add(r.Delay)
	if r.Jitter > 0 {
		arrives = arrives.Add(time.Duration(s.rng.Int64N(int64(r.Jitter) + 1)))
	}

	// Jitter must not reorder packets.
	if arrives.Before(s.last) {
		arrives = s.last
	}
	s.last = arrives
	return arrives, true
}
