package simulate

import (
	"math/rand/v2"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// Parameters of simulated classes. The networks of a class differ a little, and some
// members are behind a second NAT, at home or at work.
const (
	classCount       = 150
	classSize        = 30
	newcomers        = 5 // the first members of a class, which are not counted in the results
	joinEvery        = 20 * time.Minute
	memberStays      = 8 * time.Hour
	timeoutVariation = 0.03 // a member's timeout differs from that of its class by up to this part
	secondNAT        = 0.1  // share of the members
)

// memberTimeout returns the timeout of a member's network.
func memberTimeout(r *rand.Rand, class time.Duration, others Timeouts) time.Duration {
	own := time.Duration(float64(class) * (1 - timeoutVariation + 2*timeoutVariation*r.Float64()))
	if r.Float64() < secondNAT {
		return min(own, others.draw(r))
	}
	return own
}

// Members has the results of clients whose class was already known when they joined.
type Members struct {
	RightAtOnce float64 `json:"right_at_once"` // share of clients whose first interval was within 10 % of the longest that works
	Dark        float64 `json:"unreachable"`   // share of the time
	Deaths      float64 `json:"deaths"`        // per client and day, including connections that were revived
	Beats       float64 `json:"beats_an_hour"`
	Probers     float64 `json:"probers"` // share of clients
}

// Members simulates clients that join their classes one after the other.
func (o *Options) Members(t idle.Transport, rules heartbeat.Rules) (m Members) {
	counted := 0.0
	for c := range classCount {
		r := rand.New(rand.NewPCG(o.Seed, uint64(c)))
		timeout := o.timeouts(t).draw(r)
		classes := heartbeat.NewClasses(0)

		var q queue
		var latecomers []*actor
		for i := range classSize {
			memberRand := rand.New(rand.NewPCG(o.Seed, uint64(classSize*(c+1)+i)))
			net := &network{quic: t == idle.QUIC, loss: o.Loss, timeout: memberTimeout(memberRand, timeout, o.timeouts(t)), rand: memberRand}
			joins := time.Duration(float64(joinEvery) * (float64(i) + memberRand.Float64()))
			a := &actor{
				rule:  &learnt{net: net, rand: memberRand, rules: rules, classes: classes, user: memberRand.Uint64(), joinsAt: joins, leavesAt: joins + memberStays},
				tally: &tally{began: joins, longest: min(net.timeout, rules.Cap)},
			}
			q.begin(a)
			if i >= newcomers {
				latecomers = append(latecomers, a)
			}
		}

		q.play(joinEvery*classSize + memberStays)
		for _, a := range latecomers {
			counts := a.tally
			counted++
			if counts.isNearLongest(counts.firstSilence) {
				m.RightAtOnce++
			}
			m.Dark += counts.unreachable.Hours() / memberStays.Hours()
			m.Deaths += float64(counts.deaths+counts.revived) * 24 / memberStays.Hours()
			m.Beats += float64(counts.beats) / memberStays.Hours()
			if l, ok := a.rule.(*learnt); ok && l.tracker.Prober() {
				m.Probers++
			}
		}
	}

	for _, sum := range []*float64{&m.RightAtOnce, &m.Dark, &m.Deaths, &m.Beats, &m.Probers} {
		*sum /= counted
	}
	return m
}
