package rpc

import "time"

// Bounds for the duration of a drill. The minimum is long enough for all effects of an
// outage, including the end of leases. The maximum limits the wait for the end of a
// drill.
const (
	MinDrill = time.Second
	MaxDrill = 2 * time.Minute
)

// Parts of a cluster that a drill can cut off from the network.
const (
	PartRegion = "region"
	PartCore   = "core"
	PartEdge   = "edge"
)

// DrillEnd returns when a drill ends, in Unix milliseconds.
func DrillEnd(d *Drill) int64 { return d.GetBeginsMs() + int64(d.GetForMs()) }

// DrillHits reports whether a drill includes a process with this region, part (core or
// edge) and name.
func DrillHits(d *Drill, region, part, name string) bool {
	if d.GetPart() == PartRegion {
		return d.GetName() == region
	}
	return d.GetPart() == part && d.GetName() == name
}
