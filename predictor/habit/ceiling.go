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
	// surprise is the multiple of the expected load above which the ceiling is lifted.
	surprise = 1.5
)

// A Ceiling keeps a plan from overshooting after an expected step, which is a sudden rise of the
// load. A forecast would mistake the step for the beginning of a much larger rise.
type Ceiling struct {
	timeLeft time.Duration
	expected float64 // the latest expectation that explained the load
	highest  float64 // load since the ceiling applies
}

// Pass advances by one tick, given its actual and its expected load. It returns the highest load worth
// providing for, which may be +Inf.
func (c *Ceiling) Pass(tick time.Duration, load, expected float64) float64 {
	c.timeLeft -= tick
	if headroom*expected > load {
		c.timeLeft = settling
		c.expected = expected
	}

	if c.timeLeft <= 0 || load > surprise*c.expected {
		*c = Ceiling{}
		return math.Inf(1)
	}

	c.highest = max(c.highest, load)
	return max(expected, headroom*c.highest)
}
