package core

import (
	"context"
	"os"
	"runtime"
	"runtime/metrics"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// These values decide when a node changes between one CPU and all of them.
const (
	loadEvery = 500 * time.Millisecond
	// A node switches to all CPUs when it uses more than highUse of one CPU, and back to one CPU below lowUse.
	highUse = 0.75
	lowUse  = 0.6
	// A node also switches to all CPUs if more than lateShare of its goroutines' waits for a CPU last lateWait or longer.
	// That can happen at low CPU use, when goroutines block on the disk.
	lateWait  = 4 * time.Millisecond
	lateShare = 0.25
	// lateSamples is the smallest number of waits from which a share is calculated.
	lateSamples = 16
	// cooldownChecks is for how many checks the load must stay low, after one CPU was too little.
	cooldownChecks = 20
)

// load describes the time between two checks.
type load struct {
	use       float64 // in CPUs
	waits     uint64  // sampled waits of goroutines for a CPU
	lateWaits uint64  // the waits that lasted lateWait or longer
}

// A governor decides whether a node runs on one CPU. An entry passes a dozen goroutines, one after the other.
// With a second CPU, each of these steps wakes a thread that then finds nothing to do (ADR 34).
type governor struct {
	single   bool
	cooldown int // checks that must show a low load before the node returns to one CPU
}

func (g *governor) check(l load) {
	queued := l.waits >= lateSamples && float64(l.lateWaits) > lateShare*float64(l.waits)
	switch {
	case g.single && (l.use > highUse || queued):
		g.single = false
		g.cooldown = cooldownChecks
	case g.single || l.use > lowUse || queued:
		// The current number of CPUs suits the load.
	case g.cooldown > 0:
		g.cooldown--
	default:
		g.single = true
	}
}

// expectWork takes all CPUs for at least one whole interval.
func (g *governor) expectWork() {
	g.single = false
	g.cooldown = max(g.cooldown, 1)
}

// governProcessors adapts the process's number of CPUs to its load until ctx ends. The store sends on work
// when it begins a long calculation, which must not delay messages. If GOMAXPROCS is set, the number is not changed.
func governProcessors(ctx context.Context, work <-chan struct{}) {
	var meter loadMeter
	meter.read()
	if meter.cpu == 0 || os.Getenv("GOMAXPROCS") != "" { // 0: this system does not report the load
		return
	}

	defer runtime.SetDefaultGOMAXPROCS()
	tick := time.NewTicker(loadEvery)
	defer tick.Stop()

	var g governor
	for {
		wasSingle := g.single
		select {
		case <-ctx.Done():
			return
		case <-work:
			g.expectWork()
		case <-tick.C:
			g.check(meter.read())
		}

		if g.single && !wasSingle {
			runtime.GOMAXPROCS(1)
		} else if wasSingle && !g.single {
			runtime.SetDefaultGOMAXPROCS()
		}
	}
}

// A loadMeter keeps the process's totals at its last reading.
type loadMeter struct {
	at               time.Time
	cpu              time.Duration
	waits, lateWaits uint64
}

// read returns the load since the last call.
func (m *loadMeter) read() load {
	used, _ := proc.Self() // 0 after an error
	last := *m
	*m = loadMeter{at: time.Now(), cpu: used.CPU}

	sample := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(sample)
	waits := sample[0].Value.Float64Histogram()
	for i, n := range waits.Counts {
		m.waits += n
		if waits.Buckets[i] >= lateWait.Seconds() {
			m.lateWaits += n
		}
	}
	return load{use: float64(m.cpu-last.cpu) / float64(m.at.Sub(last.at)), waits: m.waits - last.waits, lateWaits: m.lateWaits - last.lateWaits}
}
