package replica

import (
	"bytes"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// BenchmarkCommit measures durable messages of 128 bytes: per of them in each batch, and outstanding batches at a
// time. Three nodes run in this process, on one disk. cpu-µs/msg includes all three nodes and the submitter.
func BenchmarkCommit(b *testing.B) {
	for _, k := range []struct {
		name             string
		per, outstanding int
	}{{"per1/win256", 1, 256}, {"per16/win16", 16, 16}, {"per256/win16", 256, 16}, {"per256/win64", 256, 64}} {
		b.Run(k.name, func(b *testing.B) { benchCommit(b, k.per, k.outstanding) })
	}
}

func benchCommit(b *testing.B, per, outstanding int) {
	c := three(b, func(cfg *Config) {
		cfg.Heartbeat = time.Second
		cfg.SegmentBytes = 8 << 20
		cfg.SnapshotInterval = 2 * time.Second
		cfg.Machine = func(uint32) machine.Machine { return &tally{} }
	})
	leader := c.leader(1)
	batch := tallyBatch(string(bytes.Repeat([]byte("x"), 128*per)))
	slots := make(chan struct{}, outstanding)
	var waiting sync.WaitGroup
	var failed atomic.Int64
	var latency atomic.Int64
	start, cpu := time.Now(), proc.CPUTime()
	entries := leader.Shard(1).raft.LastIndex()
	b.ResetTimer()
	n := 0
	for ; b.Loop(); n++ {
		slots <- struct{}{}
		waiting.Add(1)
		began := time.Now()
		leader.Shard(1).Submit(batch, func(_ int, _ any, err error) {
			if err != nil {
				failed.Add(1)
			}
			latency.Add(int64(time.Since(began)))
			<-slots
			waiting.Done()
		})
	}
	waiting.Wait()
	b.StopTimer()
	if failed.Load() > 0 {
		b.Fatalf("%d batches failed", failed.Load())
	}
	msgs := float64(n * per)
	b.ReportMetric(msgs/time.Since(start).Seconds(), "msgs/s")
	b.ReportMetric(float64((proc.CPUTime()-cpu).Microseconds())/msgs, "cpu-µs/msg")
	b.ReportMetric(float64(latency.Load())/float64(n)/1e6, "ms/batch")
	b.ReportMetric(float64(n)/float64(leader.Shard(1).raft.LastIndex()-entries), "batches/entry")
}
