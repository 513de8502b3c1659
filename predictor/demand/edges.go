package demand

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/predictor/series"
)

// atOnce is how many edges are read at the same time.
const atOnce = 64

// edges reads the connections of every edge.
type edges struct {
	*transport
	lookup func(ctx context.Context, host string) ([]string, error)
}

func newEdges(cfg Config) (*edges, error) {
	transport, err := newTransport(cfg)
	if err != nil {
		return nil, err
	}
	return &edges{transport, net.DefaultResolver.LookupHost}, nil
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

// Now returns the sum over all edges, or an error if one of them does not respond.
func (e *edges) Now(ctx context.Context, _ time.Time) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Timeout)
	defer cancel()
	pages, err := e.pages(ctx)
	if err != nil {
		return 0, err
	}
	counts := make([]float64, len(pages))
	group, inner := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for i, page := range pages {
		group.Go(func() error {
			n, err := e.scrape(inner, page)
			counts[i] = n
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return 0, &Error{KindOf(err), fmt.Errorf("no sample: one of %d edges is missing: %w", len(pages), err)}
	}
	sum := 0.0
	for _, n := range counts {
		sum += n
	}
	return load(sum)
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

// scrape reads the connections of one edge.
func (e *edges) scrape(ctx context.Context, page string) (float64, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, page, nil)
	if err != nil {
		return 0, errorf(Garbage, "%s: %w", page, err)
	}
	r.Header.Set("Accept", "text/plain;version=0.0.4")
	response, err := e.client().Do(r)
	if err != nil {
		return 0, requestError(ctx, err, "edge "+page)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return 0, errorf(Refused, "edge %s answers %s; check that this is the URL of its metrics", page, response.Status)
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(response.Body)
	if err != nil {
		if KindOf(err) == TooLarge || ctx.Err() != nil {
			return 0, requestError(ctx, err, "edge "+page)
		}
		return 0, errorf(Garbage, "edge %s does not return a page of metrics: %s", page, short(err.Error()))
	}
	family := families[Metric]
	if family == nil || len(family.GetMetric()) == 0 {
		return 0, errorf(Empty, "edge %s has no %s; check that this is the ops listener of an edge", page, Metric)
	}
	sum := 0.0
	for _, m := range family.GetMetric() {
		n, err := load(value(m)) // check each value, because the sum could hide an invalid one
		if err != nil {
			return 0, &Error{Garbage, fmt.Errorf("edge %s: %w", page, err)}
		}
		sum += n
	}
	return sum, nil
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
