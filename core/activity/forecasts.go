package activity

import (
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	maxForecasts     = 100      // together they fit into one response
	maxForecastBytes = 32 << 10 // bytes; twice the size with the longest horizon
	// forecastTTL is how long the last forecast of a predictor that has gone is still shown.
	forecastTTL = time.Hour
)

var forecastLimits = limits{capacity: maxForecasts, ttl: forecastTTL}

// Forecasts are the newest reports of the predictors. The zero value is ready to use.
type Forecasts struct {
	reports store[[2]string, *rpc.Forecast] // by region and cluster
}

// Record replaces a predictor's report. Its error is a gRPC status.
func (f *Forecasts) Record(in *rpc.Forecast, now time.Time) error {
	if in.GetRegion() == "" || proto.Size(in) > maxForecastBytes {
		return status.Errorf(codes.InvalidArgument, "a forecast needs a region, and must have at most %d bytes", maxForecastBytes)
	}

	source := [2]string{in.GetRegion(), in.GetCluster()}
	if !f.reports.put(source, entry[*rpc.Forecast]{report: in, cost: 1, received: now}, forecastLimits) {
		return status.Errorf(codes.ResourceExhausted, "this node keeps the forecasts of at most %d clusters", maxForecasts)
	}
	return nil
}

// All returns copies of the reports, with their ages.
func (f *Forecasts) All(now time.Time) (all []*rpc.Forecast) {
	for _, stored := range f.reports.fresh(now, forecastLimits) {
		forecast := proto.CloneOf(stored.report)
		forecast.AgeMs = stored.ageMS(now)
		all = append(all, forecast)
	}
	return all
}
