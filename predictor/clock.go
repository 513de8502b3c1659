package predictor

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// maxClockError is the largest difference from the source's clock that is not corrected.
// Requests can take a few seconds, and synchronised clocks differ by less.
const maxClockError = 30 * time.Second

// steadyNow returns the start time of this process plus the time that has passed since.
// Setting the machine's clock does not affect it.
func steadyNow() time.Time { return time.Unix(0, steady.Nano(time.Now())).UTC() }

// now returns the wall-clock time of the load's source. Prometheus stores its
// samples by that clock, and the daily pattern of the load follows it.
func (s *service) now() time.Time { return steadyNow().Add(s.clockOffset) }

// fetchTime sends a request to the source to learn its time, which is needed to compute the
// age of a stored history.
func (s *service) fetchTime(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Tick)
	defer cancel()
	_, _ = s.source.Now(ctx, s.now()) // the next tick reports any error
}

// followClock adopts the source's wall-clock time if it differs from ours. It reports whether
// the history was loaded again. Autoscalers still get the last forecast, which ages as
// usual.
func (s *service) followClock(ctx context.Context) bool {
	ahead, known := s.source.Ahead()
	if !known {
		return false
	}

	firstReading := !s.clockKnown
	correction := ahead - s.clockOffset
	s.clockKnown = true

	if correction.Abs() <= maxClockError {
		// Our clock was right. A stored history that seemed to be from the future has
		// waited for this confirmation, and can be loaded now.
		if firstReading && s.stateDeferred {
			s.open(ctx, s.now())
			return true
		}
		return false
	}

	s.mu.Lock()
	s.clockOffset = ahead
	s.mu.Unlock()
	s.log.Warn("the source of the load has a different wall-clock time; using it from now on", "ahead", correction, "now", s.now())

	// The history must end at the new time. Keep the samples in memory, if there are any.
	if firstReading { // no sample has been recorded with the wrong time
		s.open(ctx, s.now())
	} else {
		s.continueFrom(ctx, s.now(), s.history)
	}
	return true
}
