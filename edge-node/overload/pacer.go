package overload

import "time"

// A Pacer makes writes over QUIC wait for scheduler slots. It implements transport.CountingPacer.
//
// Pacing begins when connected clients have to wait, and lasts while the writes themselves do. That can be long after the
// overload, because each message to a large room fills their queue for a moment. So it is no sign of overload.
type Pacer struct{ manager *Manager }

// Pacer returns the pacer of an edge.
func (m *Manager) Pacer() Pacer { return Pacer{m} }

// Behind reports whether writes must wait for scheduler slots.
func (p Pacer) Behind() bool { return p.manager != nil && p.manager.pacing.Load() }

// AwaitWrite waits for the scheduler slot of a write to a connected client. Writes have a queue of their own, so they
// do not delay the commands of other clients.
func (p Pacer) AwaitWrite(cost time.Duration) {
	if m := p.manager; m != nil && !m.cpu.take(cost) {
		m.cpu.wait(nil, slot{queue: writeQueue(Chat), cost: cost})
	}
}

// NoteWrite counts a write for YieldToWrites.
func (p Pacer) NoteWrite(cost time.Duration) {
	if p.manager != nil {
		p.manager.writeCost.Add(int64(cost))
	}
}

// YieldToWrites waits for the next round if the recent writes over QUIC fill one. A worker that fans messages out calls it
// between its tasks. Such writes cost the worker almost nothing, so it would otherwise wake a whole room's goroutines at once,
// and acknowledgements would wait behind them. Pacing does not prevent that, because it begins only after seconds.
func (m *Manager) YieldToWrites() {
	if m == nil || m.writeCost.Load() < int64(roundTime) {
		return
	}

	m.writeCost.Store(0)
	m.Yield()
}
