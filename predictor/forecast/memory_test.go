package forecast_test

import (
	"runtime"
	"testing"

	"github.com/barrage-im/barrage/predictor/forecast"
)

// heap returns how much of the heap is in use, without garbage.
func heap() uint64 {
	runtime.GC()
	runtime.GC() // the first call only finishes the previous sweep
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// The memory of a forecaster with a week of minutes. The aim is 256 MB for a thousand
// forecasters, which is 268 KB for each. The real value is eight times as high. Each
// of three scales stores its own samples and four profiles, and two of them also
// store three smoothers. Each of these has 10,080 numbers for a week of minutes. The
// test keeps the measured value from growing.
func TestForecasterMemoryIsBounded(t *testing.T) {
	const aim, limit = 256 << 20 / 1000, 2_200_000
	y := week(10080, 1)
	kept := make([]*forecast.Forecaster, 4)
	before := heap()
	for i := range kept {
		kept[i] = minutes(t)
		kept[i].Fit(y, nil)
	}
	each := (heap() - before) / uint64(len(kept))
	runtime.KeepAlive(kept)
	runtime.KeepAlive(y)
	t.Logf("%d bytes a forecaster, %d MiB a thousand; the aim is %d bytes", each, each*1000>>20, aim)
	if each > limit {
		t.Errorf("%d bytes a forecaster; want %d at most", each, limit)
	}
}
