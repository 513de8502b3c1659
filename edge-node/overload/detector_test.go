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

func TestPacedWritesCountAsDeliveries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// No round runs, so the write stays in its queue.
		m := &Manager{cpu: &scheduler{requested: true}}
		go m.Watch(t.Context(), func() time.Duration { return 0 }, slog.New(slog.DiscardHandler))
		go m.Pacer().AwaitWrite(time.Millisecond)
		defer m.cpu.round(true)
		synctest.Wait()

		for _, phase := range []struct {
			wait           time.Duration
			behind, pacing bool
		}{
			{2 * time.Second, true, true},
			{300 * time.Millisecond, false, true},
			{0, false, false},
		} {
			for range 200 {
				m.cpu.mu.Lock()
				m.cpu.queues.next().since = time.Now().Add(-phase.wait)
				m.cpu.mu.Unlock()
				time.Sleep(30 * time.Millisecond)
			}

			if got := m.Behind(); got != phase.behind {
				t.Errorf("while writes wait %v, behind is %t, want %t", phase.wait, got, phase.behind)
			}
			if got := m.Pacer().Behind(); got != phase.pacing {
				t.Errorf("while writes wait %v, pacing is %t, want %t", phase.wait, got, phase.pacing)
			}
		}
	})
}

func TestWorkerYieldsAfterARoundOfWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Rounds run only when the test says so.
		m := &Manager{cpu: &scheduler{requested: true}}
		defer m.cpu.round(true)

		waitsAfter := func(cost time.Duration) bool {
			m.Pacer().NoteWrite(cost)
			go m.YieldToWrites()
			synctest.Wait()

			m.cpu.mu.Lock()
			defer m.cpu.mu.Unlock()
			return m.cpu.queues.next() != nil
		}

		if waitsAfter(roundTime / 2) {
			t.Error("a worker waits after half a round of writes")
		}
		if !waitsAfter(roundTime / 2) {
			t.Error("a worker does not wait after a whole round of writes")
		}
		if left := m.writeCost.Load(); left != 0 {
			t.Errorf("%d ns of writes count towards the next yield, want 0", left)
		}
	})
}
