package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestBatchesWaitOnlyForTheirTimeOrAnotherBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProposer(&Shard{node: &Node{}, metrics: &shardMetrics{pending: prometheus.NewGauge(prometheus.GaugeOpts{Name: "pending"})}})
		p.leading = true
		submit := func(wait time.Duration) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.enqueue(commandBatch{bytes: []byte{1}, wait: wait})
		}
		entry := func(batches int, at time.Duration) {
			t.Helper()
			p.mu.Lock()
			quiet := p.quiet()
			p.mu.Unlock()
			if quiet != (at > time.Since(p.createdAt)) {
				t.Error("waiting batches must not keep the followers from hearing of a commit")
			}
			if take, _ := p.next(); len(take) != batches || time.Since(p.createdAt) != at {
				t.Errorf("an entry with %d batches after %v, want %d after %v", len(take), time.Since(p.createdAt), batches, at)
			}
			p.inFlight--
		}
		for range 3 {
			time.Sleep(200 * time.Millisecond)
			submit(time.Second)
		}
		entry(3, time.Second)
		submit(time.Second)
		submit(0)
		entry(2, time.Second)
		submit(time.Second)
		submit(100 * time.Millisecond)
		entry(2, 1100*time.Millisecond)
	})
}
