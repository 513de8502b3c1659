// Package demand divides the rate limit of a full room among the edges, in proportion to what their clients offer. So a
// message has the same chance on every edge, however far that is from the room's leader.
//
// The leader keeps a Table in memory. It only advises the edges: the shard still enforces the limit, and a new leader
// learns the shares again from the next reports.
package demand

import (
	"maps"
	"math"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// memory is the time in which the weight of an offer falls to 1/e. It spans several reports of each edge.
	memory = 2 * time.Second
	// forgetAfter is when a counter without reports has become negligible.
	forgetAfter = 10 * memory
	// maxCounters bounds the pairs of a room and an edge. Further reports get no answer, so the edge keeps its share.
	maxCounters = 1 << 16
	// maxKey is the length of the longest rpc.HoldKey.
	maxKey = protocol.MaxRoomName + int(rpc.PriorityReserved)
)

// A Table has the recent offers to full rooms. The zero value is empty. Any goroutine may use it.
type Table struct {
	mu      sync.Mutex // guards the fields below
	totals  map[string]counter
	byEdge  map[source]counter
	sweptAt time.Time
}

type source struct {
	key  string
	edge uint64
}

// A counter is a sum whose terms decay exponentially.
type counter struct {
	sum float64
	at  time.Time
}

func (c counter) add(count uint32, now time.Time) counter {
	age := max(now.Sub(c.at), 0)
	return counter{sum: c.sum*math.Exp(-age.Seconds()/memory.Seconds()) + float64(count), at: now}
}

// Report adds an edge's offers, and returns its shares of those rooms.
func (t *Table) Report(edge uint64, offers []*rpc.RoomOffers, now time.Time) []*rpc.RoomShare {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(now)

	shares := make([]*rpc.RoomShare, 0, len(offers))
	for _, offer := range offers {
		key := offer.GetKey()
		from := source{key, edge}
		own, known := t.byEdge[from]
		tableFull := !known && len(t.byEdge) >= maxCounters
		if tableFull || offer.GetCount() == 0 || len(key) > maxKey {
			continue
		}

		own = own.add(offer.GetCount(), now)
		total := t.totals[key].add(offer.GetCount(), now)
		t.byEdge[from] = own
		t.totals[key] = total
		shares = append(shares, &rpc.RoomShare{Key: key, Share: min(own.sum/total.sum, 1)})
	}
	return shares
}

// sweep removes the counters that get no reports any more. Caller holds mu.
func (t *Table) sweep(now time.Time) {
	if t.totals == nil {
		t.totals = make(map[string]counter)
		t.byEdge = make(map[source]counter)
	}
	if now.Sub(t.sweptAt) < forgetAfter {
		return
	}

	t.sweptAt = now
	maps.DeleteFunc(t.totals, func(_ string, c counter) bool { return now.Sub(c.at) > forgetAfter })
	maps.DeleteFunc(t.byEdge, func(_ source, c counter) bool { return now.Sub(c.at) > forgetAfter })
}
