package habit

import (
	"math"
	"slices"
	"time"
)

const (
	// headroom is the ceiling of a steady load, as a multiple of it.
	headroom = 1.2
	// peakWindow is how long capacity may be kept for a peak that has passed.
	peakWindow = 15 * time.Minute
	// slopeWindow is the period over which the rate of a rise or fall is measured.
	slopeWindow = 30 * time.Second

	// The noise is the usual change of the load within noiseWindow, averaged over noiseMemory.
	noiseWindow = 5 * time.Minute
	noiseMemory = 12 * time.Hour
	// noiseRoom is how many usual changes fit under the ceiling. For a noisy load, the constant headroom is too little.
	noiseRoom = 8
	// fallNoise is by how many usual changes the load must have dropped to count as falling.
	fallNoise = 3

	// settling is how long an expected step disturbs the forecasts.
	settling = time.Hour
	// surprise is the multiple of the expected load above which the expectation no longer explains the load.
	surprise = 1.5
)

// A Ceiling is the highest load worth providing for. Forecasts overshoot after any sudden change: they mistake a rise for
// the beginning of a much larger one, and a fall for a sign that anything may happen.
type Ceiling struct {
	tick time.Duration
	lead time.Duration // the time that a pod needs to start

	loads []float64 // the load of each tick in the last peakWindow
	peak  float64   // the highest of them
	noise float64   // as a share of the load

	announced    float64       // the load that is expected within the lead
	expected     float64       // the latest announcement that explained the load
	settlingLeft time.Duration // how much longer it does
}

// NewCeiling returns a ceiling for pods that need a lead to start.
func NewCeiling(tick, lead time.Duration) *Ceiling {
	return &Ceiling{tick: tick, lead: lead}
}

// Observe adds the load of a tick. NaN means that it is not known.
func (c *Ceiling) Observe(load float64) {
	if math.IsNaN(load) {
		return
	}

	if len(c.loads) > max(2, c.ticks(peakWindow)) {
		c.loads = c.loads[1:]
	}
	c.loads = append(c.loads, load)
	c.peak = slices.Max(c.loads)

	earlier := c.loadBefore(c.ticks(noiseWindow))
	if higher := max(load, earlier); higher > 0 {
		c.noise += (math.Abs(load-earlier)/higher - c.noise) / float64(c.ticks(noiseMemory))
	}
}

// Fit observes the end of a history with one sample in each step, which shows how noisy the load is.
func (c *Ceiling) Fit(history []float64, step time.Duration) {
	first := max(0, len(history)-int(2*noiseMemory/step))
	for _, load := range history[first:] {
		for range c.ticks(step) {
			c.Observe(load)
		}
	}
}

// Announce sets the load that is expected within the lead. Call it in every tick, after Observe.
func (c *Ceiling) Announce(announced float64) {
	load := c.loadBefore(0)
	c.announced = announced
	c.settlingLeft = max(c.settlingLeft-c.tick, 0)

	if headroom*announced > load {
		c.expected = announced
		c.settlingLeft = settling
	}
	if load > surprise*c.expected {
		c.settlingLeft = 0
	}
}

// Settling reports whether an announced step is due, or has happened recently.
func (c *Ceiling) Settling() bool { return c.settlingLeft > 0 }

// Limits returns the load up to which capacity may be added, and the load up to which it may be kept. The recent peak
// justifies keeping capacity, but only the current load and announcements justify more. usualRise is from LastWeek.Rise.
func (c *Ceiling) Limits(usualRise float64) (mayAdd, mayKeep float64) {
	load := c.loadBefore(0)
	margin := max(headroom, 1+noiseRoom*c.noise)
	growth := max(c.slope()*c.lead.Seconds(), usualRise)
	if c.Settling() { // the height of this step is known
		margin = headroom
		growth = 0
	}

	mayAdd = margin * (load + growth)
	if c.Falling() {
		mayAdd = load
	}
	return max(mayAdd, c.announced), margin * c.peak
}

// Falling reports whether the load has dropped by more than noise, and is not on its way up again.
func (c *Ceiling) Falling() bool {
	dropped := c.loadBefore(0) < (1-fallNoise*c.noise)*c.loadBefore(c.ticks(noiseWindow))
	return dropped && c.slope() <= 0
}

// slope returns the rise per second. It takes the lower of the last two slopeWindows, so that a single jump gives 0.
func (c *Ceiling) slope() float64 {
	n := c.ticks(slopeWindow)
	latestRise := c.loadBefore(0) - c.loadBefore(n)
	earlierRise := c.loadBefore(n) - c.loadBefore(2*n)
	return min(latestRise, earlierRise) / (float64(n) * c.tick.Seconds())
}

// loadBefore returns the load of some ticks ago, or the oldest one that is known.
func (c *Ceiling) loadBefore(ticks int) float64 {
	if len(c.loads) == 0 {
		return 0
	}
	return c.loads[max(0, len(c.loads)-1-ticks)]
}

func (c *Ceiling) ticks(d time.Duration) int { return int((d + c.tick - 1) / c.tick) }
