package cluster_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

type forecastServer struct {
	rpc.UnimplementedActivityServer
}

func (forecastServer) ReadForecasts(context.Context, *rpc.ActivityRequest) (*rpc.Forecasts, error) {
	return &rpc.Forecasts{Forecasts: []*rpc.Forecast{{Region: "eu", AgeMs: 1000}}}, nil
}

func TestForecastsAgeWhileNoNodeResponds(t *testing.T) {
	n := &node{}
	w := cluster.NewWatcher(start(t, n), func(error) {}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	n.set(func() { n.state = &rpc.ControlState{Nodes: []*rpc.Node{{Id: "c-us", Address: n.address}}} })
	f := &cluster.Forecasts{Watcher: w}
	await.True(t, "a forecast", func() bool {
		w.Refresh(t.Context())
		return len(f.Read(t.Context())) == 1
	})
	n.server.Stop()
	await.True(t, "an older forecast", func() bool {
		got := f.Read(t.Context())
		if len(got) != 1 {
			t.Fatalf("got %v, want the last forecast", got)
		}
		return got[0].GetAgeMs() > 1000
	})
}
