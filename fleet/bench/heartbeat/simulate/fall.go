package simulate

import (
	"math/rand/v2"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
)

// Parameters of the simulation of a network whose timeout becomes shorter at one moment.
const (
	fallAt     = 12 * time.Hour
	fallWatch  = 5 * time.Hour // how long clients are observed after that; less than the time until brackets are tested again
	fallFrom   = 1200 * time.Second
	fallTo     = fallFrom / 4
	fallClass  = 200
	visitEvery = 205 * time.Second // how often an edge visits each session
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
	all := make([]*actor, fallClass)
	alarm := func(now time.Duration) {
		for _, a := range all {
			q.hurry(a, now+time.Duration(r.Int64N(int64(visitEvery))))
		}
	}
	for i := range all {
		if !together {
			classes = heartbeat.NewClasses(0)
		}
		own := o.random(i)
		alike := 1 - alike + 2*alike*own.Float64()
		net := &network{loss: o.Loss, timeout: time.Duration(alike * float64(fallFrom)), changed: fallAt, then: time.Duration(alike * float64(fallTo)), rand: own}
		l := &learnt{net: net, rand: own, rules: rules, classes: classes, user: own.Uint64(), alarm: alarm, joins: time.Duration(own.Int64N(int64(fallAt / 2)))}
		all[i] = &actor{rule: l, tally: &tally{}}
		q.begin(all[i])
	}
	q.play(fallAt)
	before := make([]time.Duration, len(all))
	for i, a := range all {
		before[i] = a.tally.dark
		a.tally.failures = nil
	}
	q.play(fallAt + fallWatch)
	var deaths []int
	var recovered, dark []time.Duration
	for i, a := range all {
		if l, ok := a.rule.(*learnt); ok && together && l.tracker.Prober() {
			continue
		}
		f := a.tally.failures
		deaths = append(deaths, len(f))
		dark = append(dark, a.tally.dark-before[i])
		if len(f) > 0 {
			recovered = append(recovered, f[len(f)-1]-f[0])
		}
	}
	return Fall{three(deaths), three(recovered), three(dark)}
}

func three[T int | time.Duration](v []T) [3]T {
	return [3]T{quantile(v, .5), quantile(v, .9), quantile(v, 1)}
}
