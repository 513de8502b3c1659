package replica

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/peer/delay"
)

// BenchmarkFar measures the latency of a publish, with a hundred publishes per second and a round trip of 80 ms to
// every other node.
func BenchmarkFar(b *testing.B) {
	const (
		there = 40 * time.Millisecond
		every = 10 * time.Millisecond
	)
	link := &delay.Link{Send: there, Receive: there}
	b.Cleanup(link.Close)
	c := three(b, func(cfg *Config) {
		cfg.Heartbeat = longHeartbeat
		cfg.Machine = func(uint32) machine.Machine { return &tally{} }
		dial := cfg.Dial
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return link.Wrap(conn), nil
		}
	})
	s := c.leader(1).Shard(1)
	took := make(chan time.Duration)
	publish := func(n int) {
		next := time.NewTicker(every)
		defer next.Stop()
		for i := range n {
			began := time.Now()
			s.Submit(tallyBatch(fmt.Sprint(i)), func(_ int, _ any, err error) {
				if err != nil {
					b.Error(err)
				}
				took <- time.Since(began)
			})
			<-next.C
		}
	}
	measure := func(n int) []time.Duration {
		go publish(n)
		all := make([]time.Duration, n)
		for i := range all {
			all[i] = <-took
		}
		return all
	}
	measure(100) // until the proposer has measured the distance to the other nodes
	b.ResetTimer()
	all := measure(b.N)
	b.StopTimer()
	slices.Sort(all)
	for _, share := range []int{50, 90, 99} {
		b.ReportMetric(float64(all[len(all)*share/100].Microseconds())/1e3, fmt.Sprintf("p%d-ms", share))
	}
}
