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
)

// A Ceiling keeps a plan from overshooting after a step that was expected. A forecast takes the step for the
// beginning of a much larger rise.
type Ceiling struct{ left time.Duration }

// Pass lets a tick pass, in which a load was seen and another one expected. It returns the highest load worth
// providing for, which may be +Inf.
func (c *Ceiling) Pass(tick time.Duration, load, expected float64) float64 {
	if c.left = max(0, c.left-tick); expected > headroom*load {
		c.left = settling
	}
	if c.left == 0 {
		return math.Inf(1)
	}
	return max(expected, headroom*load)
}
