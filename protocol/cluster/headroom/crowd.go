package headroom

import "github.com/barrage-im/barrage/protocol/rpc"

// A crowd is a number of clients, and the CPU time that they take according to their edges.
type crowd struct {
	clients   uint64
	nanocores uint64
}

func crowdOf(e *rpc.Edge) crowd {
	clients := uint64(e.GetSessions())
	return crowd{clients: clients, nanocores: clients * e.GetLoad().GetClientNanocores()}
}

func (c crowd) plus(other crowd) crowd {
	return crowd{clients: c.clients + other.clients, nanocores: c.nanocores + other.nanocores}
}

// limitByCPU reduces an edge's spare capacity to the clients of this crowd for which it has CPU time. The edge itself
// assumes that further clients are like its own, which may be much quieter.
func (c crowd) limitByCPU(e *rpc.Edge, spare Balance) Balance {
	budget := e.GetLoad().GetBudgetNanocores()
	costPerClient := c.nanocores / max(c.clients, 1)
	if budget == 0 || costPerClient == 0 {
		return spare
	}

	unused := budget - min(budget, crowdOf(e).nanocores)
	if room := unused / costPerClient; room < spare.Free || spare.Unlimited > 0 {
		return Balance{Free: room}
	}
	return spare
}
