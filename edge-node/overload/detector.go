package overload

import (
	"context"
	"log/slog"
	"time"
)

const (
	sampleEvery = 250 * time.Millisecond
	// An edge is behind if chat waits longer than maxQueueDelay for the CPU, or maxDeliveryDelay for its viewers.
	maxQueueDelay    = 100 * time.Millisecond
	maxDeliveryDelay = time.Second
	// Each sample adds behindScore to a score if the edge is behind, and subtracts 1 otherwise. The edge becomes
	// busy at busyScore, which takes 2 s, and normal again at 0, which takes 4 s.
	behindScore = 2
	busyScore   = 16
)

// A detector tells lasting overload from a burst.
type detector struct {
	score int // 0 <= score <= busyScore
	busy  bool
}

// sample records whether the edge is behind right now, and reports whether that has changed d.busy.
func (d *detector) sample(behind bool) (changed bool) {
	if behind {
		d.score = min(d.score+behindScore, busyScore)
	} else {
		d.score = max(d.score-1, 0)
	}
	wasBusy := d.busy
	d.busy = d.score == busyScore || wasBusy && d.score > 0
	return d.busy != wasBusy
}

// Busy reports whether the edge has been overloaded for some seconds, so that new clients are better off elsewhere.
func (m *Manager) Busy() bool { return m != nil && m.busy.Load() }

// Behind reports whether connected clients have had to wait for some seconds. An edge that only turns arrivals away
// is Busy, but not Behind.
func (m *Manager) Behind() bool { return m != nil && m.behind.Load() }

// Watch updates Busy and Behind until ctx ends. deliveryDelay returns how far delivery to viewers is behind.
func (m *Manager) Watch(ctx context.Context, deliveryDelay func() time.Duration, log *slog.Logger) {
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	var d, connected, pacing detector
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}

		queueDelay := max(m.Delay(Site), m.Delay(Chat))
		writeDelay := m.cpu.delay(writeQueue(Chat))
		delivery := max(deliveryDelay(), writeDelay)
		shortOfMemory := m.MemoryPressure() >= High
		starved := m.starved.Swap(false)
		clientsWait := queueDelay > maxQueueDelay || delivery > maxDeliveryDelay

		connected.sample(clientsWait)
		m.behind.Store(connected.busy)
		pacing.sample(clientsWait || writeDelay > maxQueueDelay)
		m.pacing.Store(pacing.busy)

		changed := d.sample(clientsWait || shortOfMemory || starved)
		if !changed {
			continue
		}

		m.busy.Store(d.busy)
		if d.busy {
			log.Warn("this edge is overloaded; add edges, or give it more CPU or memory", "queue_delay", queueDelay.Round(time.Millisecond),
				"delivery_delay", delivery.Round(time.Millisecond), "short_of_memory", shortOfMemory, "rejects_work", starved)
		} else {
			log.Info("this edge is no longer overloaded")
		}
	}
}
