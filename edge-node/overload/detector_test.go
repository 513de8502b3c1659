package overload

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestLastingSheddingOfArrivalsIsOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Manager{cpu: &scheduler{}}
		if err := m.register(prometheus.NewRegistry()); err != nil {
			t.Fatal(err)
		}
		go m.Watch(t.Context(), func() time.Duration { return 0 }, slog.New(slog.DiscardHandler))

		for _, phase := range []struct {
			name string
			shed func()
			busy bool
		}{
			{"scanners", func() { m.ShedHandshake(Arrival, CPU) }, false},
			{"starved handshakes", m.ReportStarved, true},
			{"its own redirects", func() { m.Shed(Arrival, Redirected, 1) }, false},
			{"starved joins", func() { m.Shed(Arrival, CPU, 1) }, true},
			{"starved bulk work", func() { m.Shed(Bulk, CPU, 1) }, false},
		} {
			for range 50 {
				phase.shed()
				time.Sleep(100 * time.Millisecond)
			}
			if got := m.Busy(); got != phase.busy {
				t.Errorf("after %s, busy is %t, want %t", phase.name, got, phase.busy)
			}
		}
	})
}
