package simulate

import (
	"math/rand/v2"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
)

// Parameters of the simulation of a network whose timeout becomes shorter at one moment.
const (
	fallAt        = 12 * time.Hour
	fallWatch     = 5 * time.Hour // how long clients are observed after that; it ends before they retest what they have learnt
	fallFrom      = 1200 * time.Second
	fallTo        = fallFrom / 4
	fallClassSize = 200
	visitEvery    = 205 * time.Second // how often an edge visits each session
)

// Fall has the results of clients whose network's timeout fell to a quarter.
type Fall struct {
	Deaths    [3]int           `json:"deaths"`      // per client: median, 90th percentile, maximum
	Recovered [3]time.Duration `json:"recovered"`   // from a client's first lost connection until the last was replaced
	Dark      [3]time.Duration `json:"unreachable"` // total per client
}

// Fall simulates the shorter timeout for single clients or, if together is set, for the
// members of one class.
func (o *Options) Fall(rules heartbeat.Rules, together bool) Fall {
	var q queue
	classes := heartbeat.NewClasses(0)
	r := rand.New(rand.NewPCG(o.Seed, 1))
	actors := make([]*actor, fallClassSize)
	// When a client raises the alarm, the edge sends each client a heartbeat at its next visit.
	alarm := func(now time.Duration) {
		for _, a := range actors {
			q.hurry(a, now+time.Duration(r.Int64N(int64(visitEvery))))
		}
	}

	for i := range actors {
		if !together {
			classes = heartbeat.NewClasses(0)
		}

		random := o.random(i)
		factor := 1 - timeoutVariation + 2*timeoutVariation*random.Float64()
		net := &network{loss: o.Loss, timeout: time.Duration(factor * float64(fallFrom)), changesAt: fallAt, newTimeout: time.Duration(factor * float64(fallTo)), rand: random}
		l := &learnt{net: net, rand: random, rules: rules, classes: classes, user: random.Uint64(), alarm: alarm, joinsAt: time.Duration(random.Int64N(int64(fallAt / 2)))}
		actors[i] = &actor{rule: l, tally: &tally{}}
		q.begin(actors[i])
	}

	// The clients first learn the old timeout. What they lose meanwhile does not count.
	q.play(fallAt)
	darkBefore := make([]time.Duration, len(actors))
	for i, a := range actors {
		darkBefore[i] = a.tally.unreachable
		a.tally.failures = nil
	}

	q.play(fallAt + fallWatch)
	var deaths []int
	var recovered, dark []time.Duration
	for i, a := range actors {
		// In a class, the results cover only the clients that do not probe.
		if l, ok := a.rule.(*learnt); ok && together && l.tracker.Prober() {
			continue
		}

		failures := a.tally.failures
		deaths = append(deaths, len(failures))
		dark = append(dark, a.tally.unreachable-darkBefore[i])
		if len(failures) > 0 {
			recovered = append(recovered, failures[len(failures)-1]-failures[0])
		}
	}
	return Fall{quantiles(deaths), quantiles(recovered), quantiles(dark)}
}

// quantiles returns the median, the 90th percentile and the maximum.
func quantiles[T int | time.Duration](v []T) [3]T {
	return [3]T{quantile(v, .5), quantile(v, .9), quantile(v, 1)}
}
