package activity

import (
	"maps"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	maxForecasts = 100      // together they fit into one response
	maxForecast  = 32 << 10 // bytes; twice the size with the longest horizon
	// forecastTTL is how long the last forecast of a predictor that has gone is still shown.
	forecastTTL = time.Hour
)

// Forecasts are the newest reports of the predictors. The zero value is ready to use.
type Forecasts struct {
	mu   sync.Mutex                 // guards the field below
	kept map[[2]string]keptForecast // by region and cluster
}

type keptForecast struct {
	forecast *rpc.Forecast
	at       time.Time
}

// Record replaces a predictor's report. Its error is a gRPC status.
func (f *Forecasts) Record(in *rpc.Forecast, now time.Time) error {
	if in.GetRegion() == "" || proto.Size(in) > maxForecast {
		return status.Errorf(codes.InvalidArgument, "a forecast needs a region, and must have at most %d bytes", maxForecast)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expire(now)
	key := [2]string{in.GetRegion(), in.GetCluster()}
	if _, known := f.kept[key]; !known && len(f.kept) >= maxForecasts {
		return status.Errorf(codes.ResourceExhausted, "this node keeps the forecasts of at most %d clusters", maxForecasts)
	}
	if f.kept == nil {
		f.kept = map[[2]string]keptForecast{}
	}
	f.kept[key] = keptForecast{in, now}
	return nil
}

// All returns copies of the reports, with their ages.
func (f *Forecasts) All(now time.Time) (all []*rpc.Forecast) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expire(now)
	for _, k := range f.kept {
		forecast := proto.CloneOf(k.forecast)
		forecast.AgeMs = uint32(max(now.Sub(k.at).Milliseconds(), 0))
		all = append(all, forecast)
	}
	return all
}

func (f *Forecasts) expire(now time.Time) {
	maps.DeleteFunc(f.kept, func(_ [2]string, k keptForecast) bool { return now.Sub(k.at) > forecastTTL })
}
