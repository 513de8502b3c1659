package habit

import (
	"math"
	"slices"
	"time"
)

const (
	// baseWindow is how long the load must have stayed low for a rise to be a step, and not noise.
	baseWindow = 5 * time.Minute
	// slopeWindow is the period over which the rate of a rise is measured.
	slopeWindow = 30 * time.Second
	// noiseMemory is the period over which the usual change of the load is averaged.
	noiseMemory = 12 * time.Hour
	// noiseRoom is how many usual changes fit under the ceiling. For a noisy load, the constant headroom is too little.
	noiseRoom = 8
)

// A SurgeCeiling keeps a plan from overshooting after any step (a sudden rise of the load), expected or not. The final
// height is unknown, so it allows a rising load to continue at its rate for the lead, the time that a pod needs to start.
type SurgeCeiling struct {
	tick, lead time.Duration
	loads      []float64     // the load of each tick in the last baseWindow
	bases      []float64     // for each tick in the last riseWithin, the maximum that loads had then
	noise      float64       // usual change within baseWindow, as a share of the load
	timeLeft   time.Duration // until the ceiling is lifted
	highest    float64       // highest load since the ceiling began to apply
}

// NewSurgeCeiling returns a ceiling for pods that need a lead to start.
func NewSurgeCeiling(tick, lead time.Duration) *SurgeCeiling {
	return &SurgeCeiling{tick: tick, lead: lead}
}

// Observe adds the load of a tick. It returns the highest load worth providing for, which may be +Inf.
func (c *SurgeCeiling) Observe(load float64) float64 {
	c.loads = c.push(c.loads, load, baseWindow)
	c.bases = c.push(c.bases, slices.Max(c.loads), riseWithin)
	if higher := max(load, c.loads[0]); higher > 0 {
		c.noise += (math.Abs(load-c.loads[0])/higher - c.noise) * c.tick.Seconds() / noiseMemory.Seconds()
	}

	c.timeLeft -= c.tick
	// A load far above a recent calm period is a step, which starts or extends the ceiling.
	if load > minRise*slices.Min(c.bases) {
		c.timeLeft = settling
	}
	if c.timeLeft <= 0 {
		c.timeLeft, c.highest = 0, 0
		return math.Inf(1)
	}

	c.highest = max(c.highest, load)
	return max(headroom, 1+noiseRoom*c.noise) * max(c.highest, load+c.slope()*c.lead.Seconds())
}

// slope returns the rise per second. It takes the lower of the last two slopeWindows, so that a single jump gives 0.
func (c *SurgeCeiling) slope() float64 {
	n := c.ticks(slopeWindow)
	last := len(c.loads) - 1
	now := c.loads[last]
	before := c.loads[max(0, last-n)]
	earlier := c.loads[max(0, last-2*n)]
	return min(now-before, before-earlier) / (float64(n) * c.tick.Seconds())
}

func (c *SurgeCeiling) ticks(d time.Duration) int { return int((d + c.tick - 1) / c.tick) }

// push appends a value, and drops the one that has left the window.
func (c *SurgeCeiling) push(values []float64, v float64, window time.Duration) []float64 {
	if len(values) > max(2, c.ticks(window)) {
		values = slices.Delete(values, 0, 1)
	}
	return append(values, v)
}
