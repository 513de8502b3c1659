package demand

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/predictor/series"
)

// maxConcurrentScrapes is how many edges are read at the same time.
const maxConcurrentScrapes = 64

// edges reads the connections of every edge.
type edges struct {
	*transport
	cpuRates
	lookup func(ctx context.Context, host string) ([]string, error)

	responded atomic.Pointer[[]string] // the pages that the last Now has read
}

func newEdges(cfg Config) (*edges, error) {
	transport, err := newTransport(cfg)
	if err != nil {
		return nil, err
	}
	return &edges{transport: transport, lookup: net.DefaultResolver.LookupHost}, nil
}

// String does not list the edges, because the demand stays the same when an edge is
// added.
func (e *edges) String() string {
	if e.cfg.DNS != "" {
		return "edges of " + e.cfg.DNS
	}
	return "edges"
}

// History always returns ErrNoHistory.
func (e *edges) History(context.Context, time.Time, time.Time, time.Duration) ([]series.Point, error) {
	return nil, &Error{Empty, ErrNoHistory}
}

// Now returns the sum over all edges, or an error if one of them does not respond. See LowerBound.
func (e *edges) Now(ctx context.Context, _ time.Time) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Timeout)
	defer cancel()
	pages, err := e.pages(ctx)
	if err != nil {
		return 0, err
	}

	readings := make([]reading, len(pages))
	errs := make([]error, len(pages))
	forEach(pages, func(i int, page string) { readings[i], errs[i] = e.scrape(ctx, page) })

	sum := 0.0
	byPage := map[string]reading{}
	var responded []string
	for i, page := range pages {
		if errs[i] == nil {
			sum += readings[i].connections
			byPage[page] = readings[i]
			responded = append(responded, page)
		}
	}
	e.record(byPage)
	e.responded.Store(&responded)

	sum, err = checkLoad(sum)
	if err != nil || len(responded) == len(pages) {
		return sum, err
	}

	err = fmt.Errorf("%d of %d edges cannot be read: %w", len(pages)-len(responded), len(pages), cmp.Or(errs...))
	if len(responded) > 0 {
		err = &IncompleteError{sum, err}
	}
	return 0, &Error{KindOf(err), err}
}

// forEach calls f concurrently for all pages, and waits for it.
func forEach(pages []string, f func(i int, page string)) {
	var group errgroup.Group
	group.SetLimit(maxConcurrentScrapes)
	for i, page := range pages {
		group.Go(func() error {
			f(i, page)
			return nil
		})
	}
	_ = group.Wait()
}

// Serving implements EdgeCounter.
func (e *edges) Serving(ctx context.Context) int {
	pages := e.responded.Load()
	if pages == nil {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Timeout)
	defer cancel()

	var n atomic.Int64
	forEach(*pages, func(_ int, page string) {
		if !e.unready(ctx, page) {
			n.Add(1)
		}
	})
	return int(n.Load())
}

// unready reports whether an edge says that it is not ready. A proxy may expose only the metrics, so any other result
// counts as ready.
func (e *edges) unready(ctx context.Context, page string) bool {
	base, ok := strings.CutSuffix(page, "/metrics")
	if !ok {
		return false
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/readyz", nil)
	if err != nil {
		return false
	}
	response, err := e.client.Do(r)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body) // so that the connection is reused
	return response.StatusCode == http.StatusServiceUnavailable
}

// pages are the metrics pages of all edges.
func (e *edges) pages(ctx context.Context) ([]string, error) {
	if e.cfg.DNS == "" {
		return e.cfg.Edges, nil
	}
	host, port, _ := net.SplitHostPort(e.cfg.DNS) // Validate has checked it
	addresses, err := e.lookup(ctx, host)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, errorf(Slow, "the name server does not answer for %s in time: %w", host, err)
	case err != nil:
		return nil, errorf(Unreachable, "look up the edges: check that %s is the name of a headless Service: %w", host, err)
	case len(addresses) == 0:
		return nil, errorf(Empty, "%s has no address; check that an edge is running", host)
	case len(addresses) > maxEdges:
		return nil, errorf(TooLarge, "%s has %d addresses, but at most %d are supported", host, len(addresses), maxEdges)
	}

	pages := make([]string, 0, len(addresses))
	for _, a := range addresses {
		pages = append(pages, "http://"+net.JoinHostPort(a, port)+"/metrics")
	}
	return pages, nil
}

// scrape reads one edge.
func (e *edges) scrape(ctx context.Context, page string) (reading, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, page, nil)
	if err != nil {
		return reading{}, errorf(Garbage, "%s: %w", page, err)
	}
	r.Header.Set("Accept", "text/plain;version=0.0.4")

	response, err := e.client.Do(r)
	if err != nil {
		return reading{}, requestError(ctx, err, "edge "+page)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return reading{}, errorf(Refused, "edge %s answers %s; check that this is the URL of its metrics", page, response.Status)
	}

	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(response.Body)
	if err != nil {
		if KindOf(err) == TooLarge || ctx.Err() != nil {
			return reading{}, requestError(ctx, err, "edge "+page)
		}
		return reading{}, errorf(Garbage, "edge %s does not return a page of metrics: %s", page, truncateText(err.Error()))
	}

	family := families[Metric]
	if family == nil || len(family.GetMetric()) == 0 {
		return reading{}, errorf(Empty, "edge %s has no %s; check that this is the ops listener of an edge", page, Metric)
	}

	sum := 0.0
	for _, m := range family.GetMetric() {
		n, err := checkLoad(value(m)) // check each value, because the sum could hide an invalid one
		if err != nil {
			return reading{}, &Error{Garbage, fmt.Errorf("edge %s: %w", page, err)}
		}
		sum += n
	}
	return reading{
		at:              time.Now(),
		connections:     sum,
		cpu:             singleValue(families[CPUMetric]),
		started:         singleValue(families["process_start_time_seconds"]),
		capacity:        singleValue(families[capacityMetric]),
		connectionCores: singleValue(families[connectionCPUMetric]),
	}, nil
}

// singleValue returns the value of a metric with one series, otherwise -1.
func singleValue(family *dto.MetricFamily) float64 {
	metrics := family.GetMetric()
	if len(metrics) != 1 {
		return -1
	}
	if counter := metrics[0].GetCounter(); counter != nil {
		return counter.GetValue()
	}
	return value(metrics[0])
}

func value(m *dto.Metric) float64 {
	switch {
	case m.GetGauge() != nil:
		return m.GetGauge().GetValue()
	case m.GetUntyped() != nil:
		return m.GetUntyped().GetValue()
	}
	return -1 // not a valid load
}
