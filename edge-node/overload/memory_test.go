package overload

import (
	"context"
	"log/slog"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/ops/memory"
)

// fakeProcess has a budget of 100 units. They are large, so that the test itself is not limited.
type fakeProcess struct {
	*MemoryMonitor
	live, garbage, sockets, cache int64
	evicted, collections          int64
}

const memoryUnit = 1 << 30

func newFakeProcess(t *testing.T) *fakeProcess {
	t.Helper()
	m, p := new(Manager), new(fakeProcess)
	m.shed[Chat][Memory] = prometheus.NewCounter(prometheus.CounterOpts{Name: "shed"})
	var err error
	p.MemoryMonitor, err = NewMemoryMonitor(m, MemoryOptions{
		Budget: 100 * memoryUnit, Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(),
		Sockets:    func(int) (int64, int64) { return 0, p.sockets * memoryUnit },
		DropCaches: func() { p.cache = 0 },
		Evict:      func(bytes int64) int { p.evicted += bytes / memoryUnit; return 1 },
	})
	if err != nil {
		t.Fatal(err)
	}
	p.readRuntime = func() memory.Runtime { return memory.Runtime{Live: (p.live + p.garbage + p.cache) * memoryUnit} }
	p.collect = func() { p.garbage = 0; p.collections++ }
	return p
}

func TestForeignMemoryLocksNobodyOut(t *testing.T) {
	p := newFakeProcess(t)
	p.live = 150
	p.opts.Foreign = func() int64 { return 90 * memoryUnit }

	p.check()

	if got := p.manager.MemoryPressure(); got != Normal {
		t.Errorf("the pressure is %d, want normal", got)
	}
}

func TestMemoryPressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeProcess(t)
		for _, step := range []struct {
			name                          string
			live, garbage, sockets, cache int64
			want                          Pressure
			evicted                       int64
		}{
			{name: "garbage does not count", live: 30, garbage: 70},
			{name: "caches go first", live: 70, cache: 25},
			{name: "sockets count", live: 40, sockets: 42, want: High},
			{name: "hysteresis", live: 77, want: High},
			{name: "one eviction while connections close", live: 50, sockets: 45, want: Critical, evicted: 10},
			{name: "recovery", live: 74},
		} {
			p.live, p.garbage, p.sockets, p.cache, p.evicted, p.collections = step.live, step.garbage, step.sockets, step.cache, 0, 0
			for range 3 * time.Second / measureEvery {
				p.check()
				time.Sleep(measureEvery)
			}
			if got := p.manager.MemoryPressure(); got != step.want || p.evicted != step.evicted || p.collections > 3 {
				t.Errorf("%s: pressure %d, evicted %d, %d collections", step.name, got, p.evicted, p.collections)
			}
		}
	})
}

func TestRuntimeMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for name, c := range map[string]struct {
		initial, live, want int64
		embedded            bool
	}{
		"budget minus sockets": {initial: 500, live: 10, want: 70},
		"space for garbage":    {initial: 500, live: 80, want: 88},
		"GOMEMLIMIT is lower":  {initial: 50, live: 10, want: 50},
		"embedded":             {initial: 500, live: 10, want: 500, embedded: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			debug.SetMemoryLimit(c.initial * memoryUnit)
			p := newFakeProcess(t)
			p.live, p.sockets, p.opts.LimitRuntime = c.live, 30, !c.embedded
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go p.Run(ctx)
			synctest.Wait()
			if got := debug.SetMemoryLimit(-1) / memoryUnit; got != c.want {
				t.Errorf("%s: the limit is %d, want %d", name, got, c.want)
			}
		})
	}
}
