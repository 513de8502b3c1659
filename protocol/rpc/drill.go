package rpc

import "time"

// Bounds for the duration of a drill. The minimum is long enough for all effects of an
// outage, including the end of leases. The maximum limits the wait for the end of a
// drill.
const (
	MinDrill = time.Second
	MaxDrill = 2 * time.Minute
)

// DrillLead is the time between the command and the beginning of a drill. It gives all processes
// time to receive the drill, and the operator time to get the response.
const DrillLead = time.Second

// MaxDrillReport bounds an encoded DrillReport, in bytes.
const MaxDrillReport = 16 << 10

// Parts of a cluster that a drill can partition from the network.
const (
	PartRegion = "region"
	PartCore   = "core"
	PartEdge   = "edge"
)

// Drills of the link between two regions. They need LevelLinkDrills.
const (
	PartPartition = "partition"
	PartSlow      = "slow"
)

// MaxDrillDelay bounds the delay of a slow link. Handshakes fail with a longer one, and
// that is a partition.
const MaxDrillDelay = 2 * time.Second

// IsLinkDrill reports whether a drill is about the link between two regions.
func IsLinkDrill(d *Drill) bool { return d.GetPart() == PartPartition || d.GetPart() == PartSlow }

// DrillFarEnd returns the region at the other end of the link that a drill disturbs, as seen from the given region.
// ok is false if d is not a link drill, or if the given region is at neither end.
func DrillFarEnd(d *Drill, region string) (far string, ok bool) {
	switch {
	case !IsLinkDrill(d):
		return "", false
	case region == d.GetName():
		return d.GetOther(), true
	}
	return d.GetName(), region == d.GetOther()
}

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
