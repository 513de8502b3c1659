package activity

import (
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A smaller loss of clients than either of these is ordinary coming and going.
const (
	minLost      = 3
	minLostShare = 0.1
)

// Audiences remembers the recent number of clients in each region. A new edge has no history of its own, and needs
// this to tell a lockout from an empty region. The zero value is ready to use.
type Audiences struct {
	mu      sync.Mutex           // guards the fields below
	history []census             // the oldest first
	serving map[uint64]*rpc.Edge // the edges of the last census that were not stopping, by incarnation
}

// A census has the size of each active region at one moment.
type census struct {
	at        time.Time
	clients   map[string]uint32
	edges     map[string]uint32
	displaced map[string]uint32 // the clients of the edges that have stopped since the previous census
}

// Observe adds the edges' last reports.
func (a *Audiences) Observe(state *rpc.ControlState, now time.Time) {
	current := census{at: now, clients: map[string]uint32{}, edges: map[string]uint32{}, displaced: map[string]uint32{}}
	serving := map[uint64]*rpc.Edge{}
	for _, edge := range state.GetEdges() {
		if region := edge.GetRegion(); rpc.InActiveRegion(state, region) {
			current.clients[region] += edge.GetSessions()
			current.edges[region]++
		}
		if !edge.GetDraining() {
			serving[edge.GetIncarnation()] = edge
		}
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	for incarnation, edge := range a.serving {
		if serving[incarnation] == nil {
			current.displaced[edge.GetRegion()] += edge.GetSessions()
		}
	}
	a.serving = serving

	a.history = slices.DeleteFunc(a.history, func(old census) bool { return now.Sub(old.at) > experience.StartPeriod })
	a.history = append(a.history, current)
}

// LostPerEdge returns how many clients a region has lost since its recent peak, divided among its edges. Only the
// clients of edges that have stopped count, because the others may have left by their own choice.
func (a *Audiences) LostPerEdge(region string) uint32 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.history) == 0 {
		return 0
	}

	var peak, displaced uint32
	for _, earlier := range a.history {
		peak = max(peak, earlier.clients[region])
		displaced += earlier.displaced[region]
	}

	current := a.history[len(a.history)-1]
	lost := min(peak-current.clients[region], displaced)
	edges := current.edges[region]
	if edges == 0 || lost < minLost || float64(lost) < minLostShare*float64(peak) {
		return 0
	}
	return max(lost/edges, 1)
}
