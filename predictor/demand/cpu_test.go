package demand

import (
	"testing"
	"time"
)

func TestUsageLeavesOutStartedEdges(t *testing.T) {
	var rates cpuRates
	for i, c := range []struct {
		cpu, started float64
		want         Usage
	}{{100, 1, Usage{}}, {105, 1, Usage{1, 0.5, 7}}, {3, 1, Usage{}}, {13, 1, Usage{1, 1, 7}}, {50, 2, Usage{}}} {
		rates.record(map[string]reading{"a": {at: time.Unix(int64(10*i), 0), connections: 7, cpu: c.cpu, started: c.started}})
		if got, err := rates.Usage(); err != nil || got != c.want {
			t.Errorf("reading %d: %v, %v, want %v", i, got, err, c.want)
		}
	}
	rates.record(map[string]reading{"a": {cpu: singleValue(nil)}})
	if _, err := rates.Usage(); err == nil {
		t.Error("no error without the metric")
	}
}
