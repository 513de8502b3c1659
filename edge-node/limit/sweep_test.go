package limit_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/limit"
)

func TestSweepEvictsOnlyFullBuckets(t *testing.T) {
	table, now := limit.NewTable(1, 1, 10_000), time.Now()
	for i := range 1000 {
		table.Allow(fmt.Sprint(i), now.Add(time.Duration(i%2)*time.Second))
	}
	now = now.Add(time.Second)
	table.Sweep(now)
	if table.Len() != 500 {
		t.Errorf("%d keys are left", table.Len())
	}
	for i := range 1000 {
		if ok, _ := table.Allow(fmt.Sprint(i), now); ok != (i%2 == 0) {
			t.Fatalf("key %d is allowed: %t", i, ok)
		}
	}
}
