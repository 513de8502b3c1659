package edgenode

import (
	"context"
	"time"
)

// sweepEvery is how often the edge evicts users and rooms whose entries have ended. A full
// table takes a few milliseconds.
const sweepEvery = 5 * time.Second

// sweep runs until ctx ends. The tables are bounded without it, but they would stay full.
func (e *Edge) sweep(ctx context.Context) {
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			e.rooms.Sweep(now)
			e.revoked.Sweep(now)
			e.tracks.Sweep(now)
			if e.admission != nil {
				e.admission.Sweep(now)
			}
		}
	}
}
