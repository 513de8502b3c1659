package headroom

// A Demand is the number of clients for which an active region should have capacity. Federation
// processes serve it to predictors.
type Demand struct {
	Clients  uint64 `json:"clients"`  // that are connected to it now
	Incoming uint64 `json:"incoming"` // its share of the clients of the draining regions
	Reserve  uint64 `json:"reserve"`  // Incoming, if the largest other region were lost too
}

// Demands returns the demand of each region that accepts clients. The regions take equal shares.
func (t *Table) Demands() map[string]Demand {
	demands := map[string]Demand{}
	for name, r := range t.regions {
		if r.edges > 0 {
			demands[name] = Demand{Clients: r.crowd.clients}
		}
	}

	activeRegions := uint64(len(demands))
	for name, demand := range demands {
		demand.Incoming = divideUp(t.drainBalance.Clients, activeRegions)

		// If another region is lost too, its clients also have to move, and one region fewer shares them.
		demand.Reserve = demand.Incoming
		for other := range demands {
			if other != name {
				demand.Reserve = max(demand.Reserve, divideUp(t.Without(other).Clients, activeRegions-1))
			}
		}
		demands[name] = demand
	}
	return demands
}

func divideUp(a, b uint64) uint64 { return (a + b - 1) / b }
