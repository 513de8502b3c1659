package cmd

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/predictor/study/sim"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// replayMade replays the last week of a made load with the default policy. It returns the pods that each tick needed,
// and those that were ready.
func replayMade(t *testing.T, kind string, seed uint64, startup int) (need []float64, ready []int) {
	t.Helper()
	y, err := sim.Made(kind, seed)
	if err != nil {
		t.Fatal(err)
	}
	trace, err := sim.NewTrace(kind, y, 60, 7*1440, []int{1440, 10080}, sim.DefaultNoise)
	if err != nil {
		t.Fatal(err)
	}
	s, perPod := sim.Settings{StartupSeconds: startup, DrainSeconds: 120, Min: 2}, trace.Capacity(50)
	zone, err := loadZone(sim.MadeZone)
	if err != nil {
		t.Fatal(err)
	}
	trace.Start, trace.Zone = sim.MadeStart(kind), zone
	p, err := new(simulateOptions).replayPredictor(trace, perPod, s)
	if err != nil {
		t.Fatal(err)
	}
	for _, load := range trace.Load[trace.First:] {
		need = append(need, math.Ceil(load/perPod))
	}
	return need, p.ready
}

// The week has seven nightly shows, the last one after a change of clocks, and the weekly one.
func TestPodsAreReadyForEveryShow(t *testing.T) {
	need.Tier(t, need.Slow)
	const minute = 60 / sim.TickSeconds
	for _, startup := range []int{90, 300} {
		t.Run(fmt.Sprint(startup), func(t *testing.T) {
			t.Parallel()
			need, ready := replayMade(t, "shows", 2, startup)
			shows := 0
			for i := minute; i < len(need); i++ {
				if need[i] < 2*need[i-minute] {
					continue
				}
				shows++
				atStart, highest := slices.Max(need[i:i+2*minute]), slices.Max(need[i:i+150*minute])
				peak := slices.Max(ready[i-10*minute : i+150*minute])
				t.Logf("show %d: %d of %.0f pods are ready; up to %d run for a need of %.0f", shows, ready[i-1], atStart, peak, highest)
				if float64(ready[i-1]) < 0.9*atStart || float64(peak) > 1.3*highest {
					t.Error("that is too few, or too many")
				}
				i += 150 * minute
			}
			if shows != 8 {
				t.Errorf("%d shows, want 8", shows)
			}
		})
	}
}
