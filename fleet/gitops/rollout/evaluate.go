package rollout

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// A Sample has the counters of one edge since its start.
type Sample struct {
	Published float64            // publishes that were acknowledged
	Refused   map[string]float64 // commands that were refused, by reason
	Closed    map[string]float64 // connections that ended, by reason
	Latency   []Bucket           // acknowledgements by latency, in order
	Connected float64            // connections now
	CutOff    bool               // it has no core node that can serve it, although its pod may be ready
}

// A Bucket counts the acknowledgements that took at most UpTo. As in Prometheus'
// histograms, it includes those of the smaller buckets.
type Bucket struct {
	UpTo  float64 // seconds; +Inf in the last
	Count float64
}

// Bounds are the limits for a wave's metrics. Zero means no limit.
type Bounds struct {
	Errors     float64       // percent of publishes
	Latency    time.Duration // of the 99th percentile
	Reconnects float64       // percent of connections a minute
}

// serverFaults are the refusals that clients do not cause (docs/reference/protocol.md).
var serverFaults = []string{"overloaded", "unavailable", "timeout", "corrupt", "disk_full", "keys_full"}

// serverCloses are the reasons for which an edge closes connections that clients want to
// keep. The drain of a rolling update is not one of them.
var serverCloses = []string{"slow_consumer", "overloaded", "internal", "heartbeat_timeout", "edge_full"}

// minPublishes is the smallest number of publishes from which a percentage is
// calculated.
const minPublishes = 50

// Evaluate compares the counters of edges at two times, by the edges' names. A new edge
// began at zero; an edge that no longer exists is ignored. Known is false while there
// is too little traffic to evaluate the bounds. It is also false while an edge is cut off
// from core, unless a bound is broken: that edge's clients have left, so it counts no errors.
func Evaluate(b Bounds, before, after map[string]Sample, elapsed time.Duration) Gate {
	g := evaluateBounds(b, before, after, elapsed)

	cutOff := 0
	for _, s := range after {
		if s.CutOff {
			cutOff++
		}
	}
	if cutOff > 0 && len(g.Broken) == 0 {
		return Gate{Figures: fmt.Sprintf("%d of %d edges are cut off from core", cutOff, len(after))}
	}
	return g
}

func evaluateBounds(b Bounds, before, after map[string]Sample, elapsed time.Duration) Gate {
	if b == (Bounds{}) {
		return Gate{Known: true}
	}

	// Add up what all edges have counted between the two times.
	var published, refused, ended, connected float64
	var histograms [][]Bucket
	for name, current := range after {
		previous := before[name]
		if previous.Published > current.Published {
			previous = Sample{} // a new process with the same name
		}

		published += current.Published - previous.Published
		connected += current.Connected
		for _, r := range serverFaults {
			refused += max(current.Refused[r]-previous.Refused[r], 0)
		}
		for _, r := range serverCloses {
			ended += max(current.Closed[r]-previous.Closed[r], 0)
		}
		histograms = addBuckets(histograms, current.Latency, previous.Latency)
	}
	latency := busiest(histograms)

	// A percentage of only a few publishes says nothing.
	g := Gate{Known: len(after) > 0 && elapsed > 0}
	total := published + refused
	if b.Errors > 0 || b.Latency > 0 {
		g.Known = g.Known && total >= minPublishes
	}
	if !g.Known {
		g.Figures = fmt.Sprintf("%.0f publishes of %d edges, %d are needed to judge", total, len(after), minPublishes)
		return g
	}

	g.Figures = fmt.Sprintf("%.0f publishes, %.0f refused, 99th percentile %s, %.0f of %.0f connections ended", total, refused, seconds(quantile(latency, 0.99)), ended, connected)
	if share := 100 * refused / total; b.Errors > 0 && share > b.Errors {
		g.Broken = append(g.Broken, fmt.Sprintf("%.2f %% of %.0f publishes are refused, %g %% at most", share, total, b.Errors))
	}

	if b.Latency > 0 && published > 0 {
		if p := quantile(latency, 0.99); p > b.Latency.Seconds() {
			g.Broken = append(g.Broken, fmt.Sprintf("99th percentile of acknowledgements %s, %s at most", seconds(p), b.Latency))
		}
	}

	if b.Reconnects > 0 {
		base := max(connected, ended)
		if share := 100 * ended / max(base, 1) / elapsed.Minutes(); share > b.Reconnects && ended > 1 {
			g.Broken = append(g.Broken, fmt.Sprintf("%.2f %% of %.0f connections end a minute, %g %% at most", share, base, b.Reconnects))
		}
	}
	return g
}

// addBuckets adds what an edge counted between two times to the sum that has the same
// buckets. Edges of different versions may have different buckets.
func addBuckets(sums [][]Bucket, current, previous []Bucket) [][]Bucket {
	if len(current) == 0 {
		return sums
	}

	i := slices.IndexFunc(sums, func(s []Bucket) bool { return sameBuckets(s, current) })
	if i < 0 {
		sum := slices.Clone(current)
		for k := range sum {
			sum[k].Count = 0
		}
		i = len(sums)
		sums = append(sums, sum)
	}

	for k := range current {
		sums[i][k].Count += current[k].Count
		if sameBuckets(previous, current) {
			sums[i][k].Count -= previous[k].Count
		}
	}
	return sums
}

func sameBuckets(a, b []Bucket) bool {
	return slices.EqualFunc(a, b, func(a, b Bucket) bool { return a.UpTo == b.UpTo })
}

// busiest returns the histogram with the most acknowledgements. The others can be ignored, because
// they come from edges of a version that is being replaced, which have little traffic.
func busiest(sums [][]Bucket) (sum []Bucket) {
	for _, s := range sums {
		if len(sum) == 0 || s[len(s)-1].Count > sum[len(sum)-1].Count {
			sum = s
		}
	}
	return sum
}

// quantile returns the latency that a share q of the acknowledgements did not exceed,
// in seconds. Inside a bucket it interpolates linearly, as Prometheus'
// histogram_quantile does.
func quantile(buckets []Bucket, q float64) float64 {
	if len(buckets) == 0 || buckets[len(buckets)-1].Count <= 0 {
		return 0
	}

	rank := q * buckets[len(buckets)-1].Count
	lowerBound, countBelow := 0.0, 0.0
	for _, bucket := range buckets {
		if bucket.Count >= rank {
			if math.IsInf(bucket.UpTo, 1) || bucket.Count == countBelow {
				return math.Inf(1)
			}
			return lowerBound + (bucket.UpTo-lowerBound)*(rank-countBelow)/(bucket.Count-countBelow)
		}
		lowerBound = bucket.UpTo
		countBelow = bucket.Count
	}
	return lowerBound
}

func seconds(s float64) string {
	if math.IsInf(s, 1) {
		return "beyond the last bucket"
	}
	return time.Duration(s * float64(time.Second)).Round(100 * time.Microsecond).String()
}
