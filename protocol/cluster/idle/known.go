package idle

import "time"

// The estimate of a class.
const (
	// One in exceptionRatio connections may break after a shorter silence than the estimate of
	// its class. Some are behind a second NAT, at home or at work; clients detect that themselves.
	exceptionRatio = 4
	// minWeight is the weight that an estimate needs: a quarter of a new observation.
	minWeight = Unit / 4
)

// Known returns the longest silence that at least three quarters of the connections
// survive, or 0 if there are too few observations.
//
// A connection that survived a silence would have survived every shorter one. One that
// did not survive it would not have survived a longer one either. Other connections say
// nothing about a given silence.
func (c *Counts) Known() time.Duration {
	var alive, dead uint64
	for _, b := range c.Bins {
		dead += uint64(b.Dead)
	}

	// Go from the longest silence down. alive counts the survivors of this or a longer silence,
	// and dead the connections that broke after a shorter one.
	for i := len(c.Bins) - 1; i >= 0; i-- {
		b := c.Bins[i]
		alive += uint64(b.Alive)
		dead -= uint64(b.Dead) // they may have survived the bin's shortest silence: do not count them
		if b.Alive > 0 && alive >= minWeight && dead*exceptionRatio <= alive+dead {
			return Silence(b.At)
		}
	}
	return 0
}
