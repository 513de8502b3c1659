package e2e

import (
	"fmt"
	"slices"
	"testing"
)

// CI runs some seeds for their faults, and others have found bugs.
func TestSeedsKeepTheirSchedules(t *testing.T) {
	t.Parallel()
	for seed, want := range map[uint64]string{
		17:    "[newest-damaged (leader: true) core-partitioned-from-cores for 12s (leader: true)]",
		20:    "[heavy-loss (leader: true)]",
		9601:  "[rolling-replacement (leader: false) core-clock + bridge + move for 1.725s (leader: true)]",
		10001: "[namesake for 12s (leader: true) bridge + disk-lost for 2.948s (leader: true)]",
		20001: "[large-packets (leader: true)]",
		20044: "[grpc-reset (leader: false)]",
	} {
		rounds, _ := seedSchedule(faultSource(seed), seed)
		if got := fmt.Sprint(rounds); got != want {
			t.Errorf("seed %d has the schedule %s, want %s", seed, got, want)
		}
	}
}

func TestEachSlipComesAloneAndWithAnotherFault(t *testing.T) {
	t.Parallel()
	sizes := map[string][]int{} // by slip, how many faults its rounds have
	for seed := uint64(firstSlipSeed); seed < firstSlipSeed+3*uint64(len(searchSlips)); seed++ {
		rounds, _ := seedSchedule(faultSource(seed), seed)
		for _, r := range rounds {
			sizes[r.faults[0].name] = append(sizes[r.faults[0].name], len(r.faults))
		}
	}

	for _, slip := range searchSlips {
		if got, want := sizes[slip.name], []int{1, 2, 2}; !slices.Equal(got, want) {
			t.Errorf("the rounds with %s have %v faults, want %v", slip.name, got, want)
		}
	}
}
