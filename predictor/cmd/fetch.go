package cmd

import (
	"context"
	"slices"
	"time"

	"github.com/barrage-im/barrage/predictor/demand"
	"github.com/barrage-im/barrage/predictor/series"
)

// fetchRange reads a range up to now from Prometheus.
func fetchRange(ctx context.Context, o *sourceOptions) (series.Series, series.Repairs, error) {
	cfg := demand.Default()
	cfg.Prometheus, cfg.Query, cfg.Timeout, cfg.Tenant = o.Prometheus, o.Query, o.Timeout, o.Tenant
	cfg.User, cfg.PasswordFile, cfg.TokenFile, cfg.CAFile = o.User, o.PasswordFile, o.TokenFile, o.CAFile
	source, err := demand.Open(cfg)
	if err != nil {
		return series.Series{}, series.Repairs{}, err
	}
	defer source.Close()
	end := time.Now().Truncate(o.Step)
	start := end.Add(-o.Range)
	points, err := source.History(ctx, start, end, o.Step)
	if err != nil {
		return series.Series{}, series.Repairs{}, err
	}
	// The series begins with the oldest sample that Prometheus has.
	first := slices.MinFunc(points, func(a, b series.Point) int { return a.At.Compare(b.At) }).At
	values, repairs := series.Grid(points, first, o.Step, int(end.Sub(first)/o.Step)+1)
	return series.Series{Start: first, Step: o.Step, Values: values}, repairs, nil
}
