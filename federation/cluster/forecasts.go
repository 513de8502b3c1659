package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Forecasts are the predictors' reports in the memory of the core nodes. Every node gets every
// report, so the last forecast of a lost region can still be read.
type Forecasts struct {
	Watcher *Watcher

	mu     sync.Mutex // guards the fields below
	last   []*rpc.Forecast
	readAt time.Time
}

// Send succeeds if any node has kept the forecast.
func (f *Forecasts) Send(ctx context.Context, forecast *rpc.Forecast) error {
	return f.Watcher.sendToAll(ctx, func(ctx context.Context, c rpc.ActivityClient) (*rpc.ActivityKept, error) {
		return c.ReportForecast(ctx, forecast)
	})
}

// sendToAll sends a report to every node. It succeeds if any of them has kept it.
func (w *Watcher) sendToAll(ctx context.Context, send func(context.Context, rpc.ActivityClient) (*rpc.ActivityKept, error)) error {
	s := w.Latest()
	if s.State == nil {
		s = w.Refresh(ctx)
	}

	ctx, cancel := context.WithTimeout(ctx, activityTimeout)
	defer cancel()
	responses := callMembers(w.nodes, s.State.GetNodes(), func(c rpc.ActivityClient) (*rpc.ActivityKept, error) {
		return send(ctx, c)
	})

	err := errors.New("no core node is known yet")
	for _, r := range responses {
		if r.err == nil {
			return nil
		}
		err = fmt.Errorf("core node %s: %w", r.node, r.err)
	}
	return err
}

// Read returns the copies of all nodes that respond. If none does, it returns the previous ones, with their
// current ages. The result is shared and read only.
func (f *Forecasts) Read(ctx context.Context) (all []*rpc.Forecast) {
	ctx, cancel := context.WithTimeout(ctx, activityTimeout)
	defer cancel()
	responses := callMembers(f.Watcher.nodes, f.Watcher.Latest().State.GetNodes(), func(c rpc.ActivityClient) (*rpc.Forecasts, error) {
		return c.ReadForecasts(ctx, &rpc.ActivityRequest{})
	})

	responded := false
	for _, r := range responses {
		all = append(all, r.value.GetForecasts()...)
		responded = responded || r.err == nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if responded {
		f.last, f.readAt = all, time.Now()
		return all
	}

	for _, old := range f.last {
		aged := proto.CloneOf(old)
		aged.AgeMs = uint32(min(int64(old.GetAgeMs())+time.Since(f.readAt).Milliseconds(), math.MaxUint32))
		all = append(all, aged)
	}
	return all
}
