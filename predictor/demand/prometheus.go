package demand

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/api"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/barrage-im/barrage/predictor/series"
)

// maxPoints is the largest number of samples that Prometheus returns for one range
// query.
const maxPoints = 11_000

// prometheus reads from a Prometheus, or from another server with the same HTTP API.
type prometheus struct {
	*transport
	api v1.API
}

func newPrometheus(cfg Config) (*prometheus, error) {
	transport, err := newTransport(cfg)
	if err != nil {
		return nil, err
	}
	client, err := api.NewClient(api.Config{Address: cfg.Prometheus, Client: transport.client})
	if err != nil {
		return nil, fmt.Errorf("prometheus: %w", err)
	}
	return &prometheus{transport, v1.NewAPI(completeResponses{client})}, nil
}

// completeResponses refuses responses with "isPartial", which a VictoriaMetrics cluster sets instead of a
// warning. The Prometheus client would drop this field.
type completeResponses struct{ api.Client }

func (c completeResponses) Do(ctx context.Context, r *http.Request) (*http.Response, []byte, error) {
	response, body, err := c.Client.Do(ctx, r)
	var queryResult struct {
		Partial bool `json:"isPartial"`
	}
	if err == nil && json.Unmarshal(body, &queryResult) == nil && queryResult.Partial {
		err = errorf(Partial, "the answer is incomplete (isPartial); check that every vmstorage node is up")
	}
	return response, body, err
}

func (p *prometheus) String() string { return p.cfg.Prometheus + " " + p.cfg.Query }

// Now evaluates the query at a time.
func (p *prometheus) Now(ctx context.Context, at time.Time) (float64, error) {
	if p.cfg.Complete != "" {
		whole, err := p.instant(ctx, p.cfg.Complete, at)
		if err != nil {
			return 0, err
		}
		if whole < 1 {
			bound, err := p.instant(ctx, p.cfg.Query, at)
			if err != nil {
				return 0, err
			}
			err = fmt.Errorf("not every edge is scraped: demand.complete gives %v; check the targets page of Prometheus", whole)
			return 0, &Error{Partial, &IncompleteError{bound, err}}
		}
	}
	return p.instant(ctx, p.cfg.Query, at)
}

func (p *prometheus) instant(ctx context.Context, query string, at time.Time) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timeout)
	defer cancel()
	value, warnings, _, err := p.api.Query(ctx, query, at)
	if err == nil {
		err = warningError(warnings)
	}
	if err != nil {
		return 0, p.explain(ctx, err)
	}

	switch v := value.(type) {
	case *model.Scalar:
		return checkLoad(float64(v.Value))
	case model.Vector:
		if len(v) > 1 {
			return 0, severalSeriesError(query, len(v))
		}
		switch {
		case len(v) == 0:
			return 0, p.noResultError(query)
		case v[0] == nil: // null instead of a series
			return 0, errorf(Garbage, "%s returns an invalid series; check that %s is a Prometheus", query, p.cfg.Prometheus)
		case v[0].Histogram != nil:
			return 0, errorf(Garbage, "%s gives a histogram; want one number, such as sum(…)", query)
		}
		return checkLoad(float64(v[0].Value))
	case nil:
		return 0, p.noResultError(query)
	}
	return 0, errorf(Garbage, "%s gives a %s; want one number, such as sum(…)", query, value.Type())
}

// History evaluates the query over a range, in as many requests as are needed.
func (p *prometheus) History(ctx context.Context, start, end time.Time, step time.Duration) ([]series.Point, error) {
	points, err := p.queryRange(ctx, p.cfg.Query, start, end, step)
	if err != nil {
		return nil, err
	}
	if len(points) == 0 {
		return nil, p.noResultError(p.cfg.Query)
	}
	if p.cfg.Complete == "" {
		return points, nil
	}

	complete, err := p.queryRange(ctx, p.cfg.Complete, start, end, step)
	if err != nil {
		return nil, err
	}

	all := map[int64]bool{}
	for _, c := range complete {
		all[c.At.UnixMilli()] = c.Value >= 1
	}
	kept := slices.DeleteFunc(points, func(q series.Point) bool { return !all[q.At.UnixMilli()] })
	if len(kept) == 0 {
		return nil, errorf(Partial, "demand.complete is below 1 in the whole history; check that it gives 1 while every edge is scraped")
	}
	return kept, nil
}

// queryRange splits a range into parts that Prometheus accepts.
func (p *prometheus) queryRange(ctx context.Context, query string, start, end time.Time, step time.Duration) (points []series.Point, err error) {
	for !start.After(end) {
		last := start.Add((maxPoints - 1) * step)
		if last.After(end) {
			last = end
		}
		if points, err = p.queryPart(ctx, points, query, v1.Range{Start: start, End: last, Step: step}); err != nil {
			return nil, err
		}
		start = start.Add(maxPoints * step)
	}
	return points, nil
}

func (p *prometheus) queryPart(ctx context.Context, points []series.Point, query string, r v1.Range) ([]series.Point, error) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timeout)
	defer cancel()
	value, warnings, _, err := p.api.QueryRange(ctx, query, r)
	if err == nil {
		err = warningError(warnings)
	}
	if err != nil {
		return nil, p.explain(ctx, err)
	}

	matrix, ok := value.(model.Matrix)
	switch {
	case value == nil:
		return points, nil
	case !ok:
		return nil, errorf(Garbage, "%s gives a %s over a range; want a matrix", query, value.Type())
	case len(matrix) > 1:
		return nil, severalSeriesError(query, len(matrix))
	case len(matrix) == 0:
		return points, nil
	case matrix[0] == nil: // null instead of a series
		return nil, errorf(Garbage, "%s returns an invalid series; check that %s is a Prometheus", query, p.cfg.Prometheus)
	case len(matrix[0].Values) > maxPoints:
		return nil, errorf(Garbage, "%s gives %d samples where %d were asked for", query, len(matrix[0].Values), maxPoints)
	}

	for _, v := range matrix[0].Values {
		points = append(points, series.Point{At: v.Timestamp.Time(), Value: float64(v.Value)}) // series.Grid drops invalid loads
	}
	return points, nil
}

func checkLoad(v float64) (float64, error) {
	if !(v >= 0 && v <= series.MaxLoad) { // NaN too
		return 0, errorf(Garbage, "the query gives %v, which is not a valid load: want a number from 0 to %g", v, series.MaxLoad)
	}
	return v, nil
}

func severalSeriesError(query string, n int) error {
	return errorf(Several, "%s gives %d series: aggregate them to one, such as sum(%s)", query, n, query)
}

func (p *prometheus) noResultError(query string) error {
	return errorf(Empty, "%s gives no result; check that %s scrapes the edges, and that the metric's name is right", query, p.cfg.Prometheus)
}

// warningError turns a warning into an error. It means that only some of the stores have
// responded, so a part of the load is missing. PromQL's remarks about names are not
// such warnings.
func warningError(warnings v1.Warnings) error {
	for _, w := range warnings {
		if !strings.HasPrefix(w, "PromQL info:") {
			return errorf(Partial, "the answer may be incomplete: %s", truncateText(w))
		}
	}
	return nil
}

// explain adds the kind and advice to an error.
func (p *prometheus) explain(ctx context.Context, err error) error {
	what := "Prometheus at " + p.cfg.Prometheus
	var apiErr *v1.Error
	if !errors.As(err, &apiErr) {
		if strings.Contains(err.Error(), "JSON") || strings.Contains(err.Error(), "json") || strings.Contains(err.Error(), "unmarshal") {
			return errorf(Garbage, "%s does not return the JSON of its API; check the URL: %s", what, truncateText(err.Error()))
		}
		return requestError(ctx, err, what)
	}

	switch apiErr.Type {
	case v1.ErrBadResponse:
		return errorf(Garbage, "%s does not answer like its API; check the URL: %s", what, truncateText(apiErr.Msg))
	case v1.ErrTimeout, v1.ErrCanceled:
		return errorf(Slow, "%s has cancelled the query: %s", what, truncateText(apiErr.Msg))
	case v1.ErrBadData, v1.ErrExec:
		return errorf(Refused, "%s refuses the query: %s %s", what, truncateText(apiErr.Msg), truncateText(apiErr.Detail))
	case v1.ErrClient:
		return errorf(Refused, "%s refuses the request (%s); check token_file, user, password_file and tenant", what, truncateText(apiErr.Msg))
	case v1.ErrServer:
		kind := Refused
		if strings.Contains(apiErr.Detail, `"errorType":"timeout"`) || strings.Contains(apiErr.Detail, `"errorType":"canceled"`) {
			kind = Slow
		}
		return errorf(kind, "%s has an internal error: %s %s", what, truncateText(apiErr.Msg), truncateText(apiErr.Detail))
	}
	return errorf(Refused, "%s: %s", what, truncateText(apiErr.Msg))
}
