package gate

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// A Sample has the counters of one edge since its start.
type Sample struct {
	Uptime       time.Duration // 0: not known
	Disconnected bool          // it has no core node that can serve it, although its pod may be ready

	Drained bool // it sends its clients to other regions, because its own is not active

	// Every release has these. They include canaries, and take any refused command for a failed message.
	Connections float64
	Dropped     float64 // connections that the edge has closed although their clients wanted to keep them
	Counts      experience.Counts
	Publishes   Messages

	// What the edge has refused as the client's fault, by the name of the code.
	Denied    map[string]float64 // commands
	Dismissed map[string]float64 // connections whose clients give up; without those in Counts.Refused

	Service *Service // nil: the edge is too old to measure it
}

// Service is what an edge has measured for its users.
type Service struct {
	Users    float64
	Symptoms []experience.Symptom
	Messages Messages
}

// Messages counts the outcomes of publishes.
type Messages struct {
	Accepted float64
	Failed   float64
	Latency  []Bucket // of the accepted ones, in order
}

// A Bucket counts the acknowledgements that took at most UpTo. As in Prometheus'
// histograms, it includes those of the smaller buckets.
type Bucket struct {
	UpTo  float64 // seconds; +Inf in the last
	Count float64
}

// slowerThan returns how many acknowledgements took longer than a bound. Inside a bucket it interpolates linearly,
// as Prometheus does.
func (m Messages) slowerThan(bound time.Duration) float64 {
	var lower Bucket
	for _, bucket := range m.Latency {
		if bucket.UpTo < bound.Seconds() {
			lower = bucket
			continue
		}

		within := lower.Count
		if !math.IsInf(bucket.UpTo, 1) {
			within += (bucket.Count - lower.Count) * (bound.Seconds() - lower.UpTo) / (bucket.UpTo - lower.UpTo)
		}
		return m.Latency[len(m.Latency)-1].Count - within
	}
	return 0
}

// outcomes are Messages, reduced to what a gate's bounds need. So edges with different buckets can be added up.
type outcomes struct {
	accepted float64
	failed   float64
	slow     float64 // of accepted: those that took longer than Rules.Latency
}

func outcomesOf(m Messages, rules Rules) outcomes {
	return outcomes{accepted: m.Accepted, failed: m.Failed, slow: m.slowerThan(rules.Latency)}
}

func (o *outcomes) add(other outcomes, factor float64) {
	o.accepted += factor * other.accepted
	o.failed += factor * other.failed
	o.slow += factor * other.slow
}

// A tally counts refusals by their reason. It is never changed, so copies of totals may share it.
type tally map[string]float64

// plus returns the sum with a multiple of another tally.
func (t tally) plus(other tally, factor float64) tally {
	sum := tally{}
	maps.Copy(sum, t)
	for reason, count := range other {
		if count != 0 {
			sum[reason] += factor * count
		}
	}
	return sum
}

func (t tally) reasons() []string { return slices.Sorted(maps.Keys(t)) }

// totals are the counters of one edge or many, in a form that can be added and subtracted.
type totals struct {
	arrivals float64
	joins    float64
	expired  float64
	dropped  float64
	refused  tally // attempts to get in, by experience.Reason or as in Sample.Dismissed
	denied   tally // commands, including those that have ended their connections

	all   outcomes
	users outcomes
	mixed float64 // of users.accepted: those from edges that cannot tell users from canaries
}

func totalsOf(s Sample, rules Rules) totals {
	t := totals{
		arrivals: float64(s.Counts.Connects),
		joins:    float64(s.Counts.Joins),
		expired:  float64(s.Counts.Expired),
		dropped:  s.Dropped,
		all:      outcomesOf(s.Publishes, rules),
	}

	byReason := tally{}
	for reason := range experience.NumReasons {
		byReason[reason.String()] = float64(s.Counts.Refused[reason])
	}
	t.refused = byReason.plus(s.Dismissed, 1)
	t.denied = tally(s.Denied).plus(s.Dismissed, 1)

	if s.Service != nil {
		t.users = outcomesOf(s.Service.Messages, rules)
	} else {
		t.users = t.all
		t.mixed = t.all.accepted
	}
	return t
}

// sampled returns the accepted messages that the measure of service has counted. It takes one from each sender at a
// time, so a busy back end weighs no more than a person.
func (t *totals) sampled() float64 { return t.users.accepted - t.mixed }

// add adds a multiple of other totals.
func (t *totals) add(other totals, factor float64) {
	t.arrivals += factor * other.arrivals
	t.joins += factor * other.joins
	t.expired += factor * other.expired
	t.dropped += factor * other.dropped
	t.refused = t.refused.plus(other.refused, factor)
	t.denied = t.denied.plus(other.denied, factor)

	t.all.add(other.all, factor)
	t.users.add(other.users, factor)
	t.mixed += factor * other.mixed
}

// restartedSince reports whether a pod has a new process, whose counters began at zero.
func (s Sample) restartedSince(earlier Sample) bool {
	const jitter = 5 * time.Second // an uptime depends on when the page was read
	return s.Uptime < earlier.Uptime-jitter || s.Counts.Connects < earlier.Counts.Connects || s.Publishes.Accepted < earlier.Publishes.Accepted
}
