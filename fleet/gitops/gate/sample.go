package gate

import (
	"math"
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

	Refused float64 // connections, for their token or their origin. Expired tokens do not count

	Requests float64 // that the server API has served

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

// totals are the counters of one edge or many, in a form that can be added and subtracted.
type totals struct {
	dropped  float64
	requests float64

	all   outcomes
	users outcomes
	mixed float64 // of users.accepted: those from edges that cannot tell users from canaries
}

func totalsOf(s Sample, rules Rules) totals {
	t := totals{dropped: s.Dropped, requests: s.Requests, all: outcomesOf(s.Publishes, rules)}
	if s.Service != nil {
		t.users = outcomesOf(s.Service.Messages, rules)
	} else {
		t.users = t.all
		t.mixed = t.all.accepted
	}
	return t
}

// add adds a multiple of other totals.
func (t *totals) add(other totals, factor float64) {
	t.dropped += factor * other.dropped
	t.requests += factor * other.requests
	t.all.add(other.all, factor)
	t.users.add(other.users, factor)
	t.mixed += factor * other.mixed
}

// restartedSince reports whether a pod has a new process, whose counters began at zero.
func (s Sample) restartedSince(earlier Sample) bool {
	const jitter = 5 * time.Second // an uptime depends on when the page was read
	return s.Uptime < earlier.Uptime-jitter || s.Counts.Connects < earlier.Counts.Connects || s.Publishes.Accepted < earlier.Publishes.Accepted
}
