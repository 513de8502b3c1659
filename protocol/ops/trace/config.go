package trace

import (
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"golang.org/x/time/rate"
)

// Config configures which messages an edge traces.
type Config struct {
	Share float64 `yaml:"share" help:"share of the messages published here that are traced, from 0 (none) to 1 (all). Any share above 0 also traces publishes that take 1 s or longer, and those requested by clients with the grant \"trace\""`
	Rate  float64 `yaml:"rate" help:"maximum number of traces that begin here per second, for each of the three kinds: random, slow and requested"`
	Names bool    `yaml:"names" help:"include room names in exported traces; users and texts are never included"`
}

// Default returns a configuration that traces nothing.
func Default() Config { return Config{Rate: 10} }

// Validate returns an error for invalid values.
func (c Config) Validate() error {
	switch {
	case c.Share < 0 || c.Share > 1:
		return errors.New("share: use 0 to 1, such as 0.001 for one message in a thousand")
	case c.Share > 0 && c.Rate <= 0:
		return errors.New("rate: must be more than 0; to trace nothing, set share to 0")
	}
	return nil
}

// SlowAfter is the duration from which a publish is traced even if it was not chosen, so
// that slow messages can be examined.
const SlowAfter = time.Second

// A cause is why a message is traced. Each cause has its own rate limit. Otherwise random traces would use up
// the whole limit on a busy edge, which is when traces of slow messages are needed.
type cause int

const (
	random cause = iota
	slow
	requested
	numCauses
)

// A sampler chooses messages at random. A choice takes a few nanoseconds and no memory.
type sampler struct {
	threshold uint64 // a message is chosen if a random number below 2^63 is less than this
	budgets   [numCauses]*rate.Limiter
}

func newSampler(c Config) sampler {
	s := sampler{threshold: uint64(c.Share * (1 << 63))}
	for i := range s.budgets {
		s.budgets[i] = rate.NewLimiter(rate.Limit(c.Rate), int(math.Ceil(max(c.Rate, 1))))
	}
	return s
}

// on reports whether anything is traced at all.
func (s *sampler) on() bool { return s.threshold > 0 }

// choose decides at random whether to trace a message.
func (s *sampler) choose(now time.Time) bool {
	return s.on() && rand.Uint64()>>1 < s.threshold && s.take(random, now)
}

// take reports whether the rate allows one more trace, and counts it.
func (s *sampler) take(c cause, now time.Time) bool { return s.on() && s.budgets[c].AllowN(now, 1) }
