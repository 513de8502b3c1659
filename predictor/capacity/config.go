package capacity

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// Limits of a configuration.
const (
	maxTick     = time.Minute
	minTick     = time.Second
	maxLead     = 400 // ticks of Startup and Drain together; the forecaster keeps slightly more
	maxSeason   = 1 << 17
	maxReplicas = 1_000_000
)

// ErrConfig is wrapped by the errors of New, NewPolicySet and Validate.
var ErrConfig = errors.New("capacity")

// Config describes a fleet of pods, and how many shortages are acceptable.
type Config struct {
	Tick    time.Duration // between two decisions
	Step    time.Duration // between two samples of the history for Fit; a multiple of Tick
	Seasons []int         // empty, a day, or a day and a week; in steps
	Startup time.Duration // from a decision until its pods serve, including the autoscaler's delay
	Drain   time.Duration // how long a pod that was removed still costs

	PerPod      float64 // load that one pod carries
	MinReplicas int     // smallest number of replicas
	Zones       int     // number of zones, one of which may fail; 0 or 1: none may fail

	// MaxShortage is the share of minutes that may have too few pods in some tick.
	// The price of a shortage is learnt so that this share is reached.
	MaxShortage float64
	// ShortageCost, if it is not 0, is a fixed price that is used instead. A tick
	// with too few pods then costs as much as this number of unnecessary pods.
	ShortageCost float64
	// MaxScaleDown limits how many pods are removed in one minute, as a share of all.
	// One pod in each tick may always be removed.
	MaxScaleDown float64
	// Noise is how much a tick typically differs from the line through the steps of
	// the history, as a share.
	Noise float64
}

// Default returns a fleet that may have too few pods in one of 200 minutes.
func Default() Config {
	return Config{
		Tick: 15 * time.Second, Step: time.Minute, Seasons: []int{1440, 10080},
		Startup: 90 * time.Second, Drain: 2 * time.Minute, MinReplicas: 2, MaxShortage: 0.005, MaxScaleDown: 0.25, Noise: 0.02,
	}
}

// ticks converts a time to ticks, rounded up.
func (c *Config) ticks(d time.Duration) int { return int((d + c.Tick - 1) / c.Tick) }

// Validate returns an error that says what is wrong, and what to use instead.
func (c *Config) Validate() error {
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%w: "+format, append([]any{ErrConfig}, args...)...)
	}

	switch {
	case c.Tick < minTick || c.Tick > maxTick:
		return bad("tick %v: use %v to %v", c.Tick, minTick, maxTick)
	case c.Step < c.Tick || c.Step%c.Tick != 0:
		return bad("step %v: use a multiple of the tick of %v", c.Step, c.Tick)
	case c.Startup < c.Tick || c.Drain < 0 || (c.Startup+c.Drain)/c.Tick > maxLead:
		return bad("startup %v and drain %v: use a startup of a tick (%v) or more, %v together at most", c.Startup, c.Drain, c.Tick, maxLead*c.Tick)
	case !(c.PerPod > 0) || math.IsInf(c.PerPod, 0):
		return bad("load per pod %v: use the load that one pod carries, above 0", c.PerPod)
	case c.MinReplicas < 1 || c.MinReplicas > maxReplicas:
		return bad("least %d: use 1 to %d", c.MinReplicas, maxReplicas)
	case c.Zones < 0 || c.Zones > 100:
		return bad("zones %d: use 0 to 100", c.Zones)
	case c.ShortageCost == 0 && !(c.MaxShortage >= minShort && c.MaxShortage <= maxShort):
		return bad("short %v: use a share of the time, %v to %v", c.MaxShortage, minShort, maxShort)
	case c.ShortageCost != 0 && !(c.ShortageCost >= minPrice && c.ShortageCost <= maxPrice):
		return bad("price %v: use %v to %v pods, or 0 and short", c.ShortageCost, minPrice, maxPrice)
	case !(c.MaxScaleDown > 0 && c.MaxScaleDown <= 1):
		return bad("shrink %v: use a share of the pods a minute, above 0, 1 at most", c.MaxScaleDown)
	case !(c.Noise >= 0 && c.Noise <= 1):
		return bad("noise %v: use 0 to 1", c.Noise)
	case len(c.Seasons) > 2:
		return bad("%d seasons: use a day and a week, or less", len(c.Seasons))
	}

	for i, m := range c.Seasons {
		if m < 2 || m > maxSeason || i > 0 && m <= c.Seasons[i-1] {
			return bad("seasons %v: use ascending numbers of steps, 2 to %d", c.Seasons, maxSeason)
		}
	}
	return nil
}
