package hub

import "time"

// FanOut is the work of sending messages to members, per second.
type FanOut struct {
	Writes     float64
	Deliveries float64
}

// TakeFanOut calculates the work for the messages since its last call, which was elapsed ago. crowded is the work for the
// same members if every room were growth times as large. That is less, because crowds get a longer flush window.
func (h *Hub) TakeFanOut(elapsed time.Duration, growth float64) (current, crowded FanOut) {
	for _, r := range h.allRooms() {
		r.mu.Lock()
		members := float64(r.localMembers)
		average := rateMeter{rate: float64(r.rate.count) / elapsed.Seconds()}
		r.rate.count = 0
		r.mu.Unlock()

		delivered := average.rate
		if sampled := r.policyTier(); sampled != everything {
			delivered = min(delivered, sampled.rate())
		}

		mode := r.Policy().GetFlushWindow()
		current.add(members, delivered, average.window(int(members), mode))
		crowded.add(members, delivered, average.window(int(members*growth), mode))
	}
	return current, crowded
}

// add counts a room. A member gets one write for each message, or one in each flush window if that is fewer.
func (f *FanOut) add(members, rate float64, window time.Duration) {
	f.Deliveries += members * rate
	f.Writes += members * rate / max(1, rate*window.Seconds())
}

// CachedBytes returns the memory of all tails and backlogs.
func (h *Hub) CachedBytes() int64 { return h.cachedBytes.Load() }
