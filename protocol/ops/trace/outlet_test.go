package trace

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

// A collector that is down must cost only the queue's memory and one log line, and never
// delay messages.
func TestCollectorOutageLogsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		var back atomic.Bool
		met, err := newMetrics(prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		arrived := 0
		o := &outlet{
			destination: "collector", batchSize: 10, batchInterval: time.Second, batchTimeout: 30 * time.Second, attemptTimeout: time.Second, log: slog.New(slog.NewTextHandler(&log, nil)),
			send: func(_ context.Context, spans []*Span) error {
				if !back.Load() {
					return errors.New("connection refused")
				}
				arrived += len(spans)
				return nil
			},
		}
		o.open(100, met)
		span := Begin(Context{}, "x", Internal, t0)
		put := func(n int) {
			for range n {
				o.put(span)
			}
		}
		put(1000)
		time.Sleep(time.Minute)
		put(1000)
		synctest.Sleep(10 * time.Minute)
		if n := strings.Count(log.String(), "\n"); n != 1 || !strings.Contains(log.String(), "connection refused") {
			t.Errorf("the log has %d lines:\n%s", n, log.String())
		}
		full, failed := testutil.ToFloat64(met.dropped.WithLabelValues("collector", "full")), testutil.ToFloat64(met.dropped.WithLabelValues("collector", "failed"))
		if full+failed != 2000 || full < 800 { // queue and batch buffer some of the first 1000
			t.Errorf("%v spans did not fit and %v failed, of 2000", full, failed)
		}
		back.Store(true)
		put(5)
		synctest.Sleep(time.Minute)
		if arrived != 5 || strings.Count(log.String(), "\n") != 2 {
			t.Errorf("%d of 5 arrived; the log:\n%s", arrived, log.String())
		}
		put(7)
		o.cancel() // a process that ends still sends the queued spans
		<-o.done
		if arrived != 12 {
			t.Errorf("%d of 12 spans arrived after cancel", arrived)
		}
	})
}

func TestShutdownIsPromptWhenCollectorHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		met, err := newMetrics(nil)
		if err != nil {
			t.Fatal(err)
		}
		o := &outlet{
			destination: "collector", batchSize: 10, batchInterval: time.Second, batchTimeout: time.Hour, attemptTimeout: time.Hour, log: slog.New(slog.DiscardHandler),
			send: func(ctx context.Context, _ []*Span) error { <-ctx.Done(); return ctx.Err() },
		}
		o.open(100, met)
		for range 50 {
			o.put(Begin(Context{}, "x", Internal, t0))
		}
		time.Sleep(10 * time.Second)
		requested := time.Now()
		o.cancel()
		<-o.done
		if took := time.Since(requested); took > 3*closeWait {
			t.Errorf("the outlet took %v to stop", took)
		}
	})
}
