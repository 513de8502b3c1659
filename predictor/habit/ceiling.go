package habit

import (
	"math"
	"time"
)

const (
	// settling is how long a step disturbs the forecasts.
	settling = time.Hour
	// headroom is the most that is provided meanwhile, as a multiple of the load.
	headroom = 1.2
	// surprise is the multiple of the expected load from which the forecasts know better.
	surprise = 1.5
)

// A Ceiling keeps a plan from overshooting after a step that was expected. A forecast takes the step for the
// beginning of a much larger rise.
type Ceiling struct {
	left     time.Duration
	expected float64 // the latest expectation that explained the load
	highest  float64 // load since the ceiling applies
}

// Pass lets a tick pass, in which a load was seen and another one expected. It returns the highest load worth
// providing for, which may be +Inf.
func (c *Ceiling) Pass(tick time.Duration, load, expected float64) float64 {
	c.left -= tick
	if headroom*expected > load {
		c.left = settling
		c.expected = expected
	}

	if c.left <= 0 || load > surprise*c.expected {
		*c = Ceiling{}
		return math.Inf(1)
	}

	c.highest = max(c.highest, load)
	return max(expected, headroom*c.highest)
}
