package activity

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// lapseLasts is for how long a region is expected to get an edge again. Its last one may also have been killed for good.
const lapseLasts = time.Hour

// Lapses remembers the regions whose last edge has lost its lease instead of leaving. That edge may still run and have users, so
// such a region must not pass for one that has only core nodes. The zero value is ready to use.
type Lapses struct {
	mu      sync.Mutex           // guards the field below
	overdue map[string]time.Time // by region: when all its edges were last overdue
}

// Observe takes control's state, and the incarnations of the edges that have missed a renewal. It must be called several times
// within half a lease.
func (l *Lapses) Observe(state *rpc.ControlState, overdue []uint64, now time.Time) {
	allOverdue := map[string]bool{}
	for _, edge := range state.GetEdges() {
		others, hasOthers := allOverdue[edge.GetRegion()]
		isLapsing := slices.Contains(overdue, edge.GetIncarnation()) && !edge.GetDraining()
		allOverdue[edge.GetRegion()] = isLapsing && (others || !hasOthers)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.overdue == nil {
		l.overdue = map[string]time.Time{}
	}

	for region, isLapsing := range allOverdue {
		delete(l.overdue, region)
		if isLapsing {
			l.overdue[region] = now
		}
	}
	maps.DeleteFunc(l.overdue, func(region string, at time.Time) bool {
		return now.Sub(at) >= lapseLasts || !rpc.InActiveRegion(state, region)
	})
}

// Regions returns the sorted regions whose edges have lapsed, or are about to.
func (l *Lapses) Regions() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.overdue))
}
