// Package activity measures the service that an edge's users get, and reports it to core with the edge's other live figures.
package activity

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// latencySamples is how many intervals the latency covers. In a single interval, a quiet edge has
	// too few publishes for a percentile.
	latencySamples = 5
	// retryEvery is the time between two reports while the edge has no core node. An edge that
	// attaches must not look silent.
	retryEvery = 250 * time.Millisecond
)

// Sources are the metrics that a report is made from.
type Sources struct {
	Clients   func() int
	Published prometheus.Counter
	Delivered prometheus.Counter
	Panics    prometheus.Counter
	Refused   *prometheus.CounterVec // by the names of the codes
	Latency   prometheus.Histogram   // in seconds
}

// A sample has the values of the sources at one moment.
type sample struct {
	at                                    time.Time
	published, delivered, errors, refused float64
	latency                               *dto.Histogram
}

// Run sends a report every rpc.ActivityEvery, until ctx ends. A report that fails is dropped: the
// edge logs the loss of its core node elsewhere.
func Run(ctx context.Context, from Sources, send func(context.Context, *rpc.EdgeActivity) error) {
	samples := []sample{from.sample()}
	for wait := retryEvery; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}

		now := from.sample()
		report := now.since(samples[len(samples)-1])
		report.Clients = uint32(from.Clients())
		report.Latency = buckets(now.latency, samples[0].latency)
		samples = append(samples[max(0, len(samples)+1-latencySamples):], now)

		call, cancel := context.WithTimeout(ctx, rpc.ActivityEvery)
		err := send(call, report)
		cancel()
		wait = rpc.ActivityEvery
		if errors.Is(err, &protocol.Error{Code: protocol.Unavailable}) {
			wait = retryEvery
		}
	}
}

func (s Sources) sample() sample {
	out := sample{
		at: time.Now(), published: value(s.Published), delivered: value(s.Delivered), errors: value(s.Panics),
		latency: read(s.Latency).GetHistogram(),
	}
	for _, code := range protocol.Codes() {
		switch {
		case experience.IsFailure(code):
			out.errors += value(s.Refused.WithLabelValues(code.Name()))
		case code == protocol.OK, code == protocol.Draining, code == protocol.SettingsChanged: // the client sends it again at once
		case code < protocol.Fenced: // higher codes are internal, or end a connection
			out.refused += value(s.Refused.WithLabelValues(code.Name()))
		}
	}
	return out
}

func (s sample) since(before sample) *rpc.EdgeActivity {
	seconds := s.at.Sub(before.at).Seconds()
	return &rpc.EdgeActivity{
		PublishedPerS: (s.published - before.published) / seconds, DeliveredPerS: (s.delivered - before.delivered) / seconds,
		ErrorsPerS: (s.errors - before.errors) / seconds, RefusedPerS: (s.refused - before.refused) / seconds,
	}
}

// buckets returns the observations between two readings of a histogram, by range of latency. Prometheus's
// counts are cumulative, so each bucket is the difference to the one below it.
func buckets(now, before *dto.Histogram) (out []*rpc.LatencyBucket) {
	var fromMS float64
	var below uint64
	add := func(toMS float64, upTo uint64) {
		if upTo > below {
			out = append(out, &rpc.LatencyBucket{FromMs: fromMS, ToMs: toMS, Count: upTo - below})
		}
		fromMS, below = toMS, upTo
	}

	for i, b := range now.GetBucket() {
		if math.IsInf(b.GetUpperBound(), 1) {
			break
		}
		add(b.GetUpperBound()*1000, b.GetCumulativeCount()-before.GetBucket()[i].GetCumulativeCount())
	}

	// Prometheus has the bucket above the highest bound only once it has an exemplar, so derive it from the total.
	add(fromMS, now.GetSampleCount()-before.GetSampleCount())
	return out
}

func value(c prometheus.Counter) float64 { return read(c).GetCounter().GetValue() }

func read(m prometheus.Metric) *dto.Metric {
	out := &dto.Metric{}
	_ = m.Write(out) // counters and histograms never fail
	return out
}
