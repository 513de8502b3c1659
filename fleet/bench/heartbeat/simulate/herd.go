package simulate

import (
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
)

// Herd simulates the first heartbeats of clients that reconnected within one second. It
// returns the number of heartbeats in the busiest second, as a multiple of the mean.
func (o *Options) Herd(clients int, interval time.Duration, spread bool) float64 {
	r := o.random(0)
	rules := heartbeat.Rules{Floor: interval, Cap: interval}
	var stagger heartbeat.Stagger
	beats := make([]int, int(interval/time.Second)+1) // heartbeats in each second

	for i := range clients {
		now := time.Duration(i) * time.Second / time.Duration(clients)
		at := origin.Add(now)
		tracker := heartbeat.Begin(rules, heartbeat.Estimate{}, heartbeat.Saved{}, false, at)
		phase := 1.0
		if spread {
			phase = stagger.Phase(at, i)
		}

		next := tracker.Plan(rules, heartbeat.Estimate{}, at, r.Float64())
		now += time.Duration(phase * float64(next))
		for now < interval {
			beats[now/time.Second]++
			tracker.Sent(next)
			next = tracker.Plan(rules, heartbeat.Estimate{}, origin.Add(now), r.Float64())
			tracker.Acked(rules, 0, origin.Add(now))
			now += next
		}
	}

	peak, sum := 0, 0
	for _, n := range beats[:len(beats)-1] {
		peak = max(peak, n)
		sum += n
	}
	return float64(peak) * float64(len(beats)-1) / float64(sum)
}
