package region

import (
	"fmt"

	"github.com/barrage-im/barrage/protocol/cluster/headroom"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Failover says whether the cluster could lose a region right now.
type Failover struct {
	Safe           bool   `json:"safe" doc:"its clients fit into the other regions, and it has no obstacles"`
	Clients        uint64 `json:"clients" doc:"that would have to move: its own, and those of other draining regions"`
	Free           uint64 `json:"free" doc:"connections that the other active regions can still accept, without unlimited_edges"`
	UnlimitedEdges int    `json:"unlimited_edges" doc:"edges in those regions that report no limit; they count as having spare capacity for all"`
	Missing        uint64 `json:"missing" doc:"clients for which there is no spare capacity; a drain does not finish until this is 0"`
	Message        string `json:"message" doc:"the numbers, for people"`
}

func newFailover(b headroom.Balance, r *Region) Failover {
	f := Failover{
		Safe:    b.Missing() == 0 && len(r.Obstacles) == 0,
		Clients: b.Clients, Free: b.Free, UnlimitedEdges: b.Unlimited, Missing: b.Missing(), Message: DescribeBalance(b),
	}
	if b.Clients > r.Sessions {
		f.Message += fmt.Sprintf(" (other draining regions have %d of the clients)", b.Clients-r.Sessions)
	}
	return f
}

// DescribeBalance returns the numbers of a balance as a text for people.
func DescribeBalance(b headroom.Balance) string {
	clients := human.Count(b.Clients, "client", "clients")
	switch {
	case b.Unlimited > 0:
		return fmt.Sprintf("%s to move, and the other regions have %s without a known limit", clients, human.Count(b.Unlimited, "edge", "edges"))
	case b.Missing() > 0:
		return fmt.Sprintf("%s to move, but the other regions have spare capacity for %d, which is %d too few", clients, b.Free, b.Missing()) +
			describeEdges(b.Overloaded, "overloaded") + describeEdges(b.NotReady, "not ready")
	}
	return fmt.Sprintf("%s to move, and the other regions have spare capacity for %d", clients, b.Free)
}

// describeEdges returns a clause about n edges that have no spare capacity because of their state.
func describeEdges(n int, state string) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("; %s %s", human.Count(n, "edge there is", "edges there are"), state)
}

// WaitsForCapacity reports whether the region is draining, and keeps clients that do not fit elsewhere.
func (r *Region) WaitsForCapacity() bool {
	return r.State == rpc.RegionDraining && r.Failover.Missing > 0
}
