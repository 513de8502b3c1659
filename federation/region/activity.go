package region

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The health of a region.
const (
	Healthy  = "healthy"
	Degraded = "degraded"
	Down     = "down"
	Unknown  = "unknown"
)

// Activity is what a cluster is doing now. A figure that is not known is nil.
type Activity struct {
	TimeMS  int64            `json:"time_ms" doc:"when the core nodes were asked"`
	Regions []RegionActivity `json:"regions"`
	Edges   []EdgeActivity   `json:"edges" doc:"those that have reported in the last 5 s"`
	Rooms   []RoomActivity   `json:"rooms" doc:"the 20 busiest of the last 3 to 6 s, without moderation feeds"`
	Stale   bool             `json:"stale,omitempty" doc:"no core node answers, so nothing is known about any region"`
}

// RegionActivity is the health of a region, and the sum of its edges' figures.
type RegionActivity struct { //nolint:revive // Activity is that of the whole cluster
	Name      string   `json:"name"`
	Health    string   `json:"health" enum:"health" doc:"down: none of its core nodes and edges can be reached; unknown: no core node answers, or an edge is too old to measure its service"`
	Problems  []string `json:"problems"`
	Edges     int      `json:"edges" doc:"that have reported in the last 5 s"`
	Clients   *uint64  `json:"clients"`
	Published *float64 `json:"published_per_s"`
	Delivered *float64 `json:"delivered_per_s"`
	Errors    *float64 `json:"errors_per_s" doc:"commands that failed in the service, such as timeouts"`
	Refused   *float64 `json:"refused_per_s" doc:"commands that rules and limits refused"`
	P50       *float64 `json:"latency_p50_ms" doc:"from a publish to its acknowledgement, over the last 10 s; estimated from buckets"`
	P99       *float64 `json:"latency_p99_ms"`
}

// EdgeActivity is the newest report of an edge.
type EdgeActivity struct {
	Name      string  `json:"name"`
	Region    string  `json:"region"`
	Clients   uint32  `json:"clients"`
	Published float64 `json:"published_per_s"`
	AgeMS     uint32  `json:"age_ms" doc:"of the report"`
	Version   string  `json:"version,omitempty" doc:"absent: 0.3.0 or older"`
}

// RoomActivity is a busy room.
type RoomActivity struct {
	Room     string  `json:"room"`
	Messages float64 `json:"messages_per_s"`
	Members  uint64  `json:"members"`
}

// A Reading is what is known of one core node.
type Reading struct {
	Figures *rpc.NodeActivity // nil: it has not sent any
	Old     bool              // its version has no figures
}

// Activity combines the view with the readings of its nodes, by their ids. statusErr says why the view
// may be out of date; nil if it is not.
func (v *View) Activity(state *rpc.ControlState, nodes map[string]Reading, statusErr error) *Activity {
	out := &Activity{Regions: []RegionActivity{}, Edges: []EdgeActivity{}, Rooms: []RoomActivity{}, Stale: statusErr != nil}

	reports := map[uint64]*rpc.EdgeActivity{} // by the edge's incarnation
	rooms := map[string]*rpc.RoomActivity{}
	hasOldNodes := false
	for _, r := range v.Regions {
		for _, n := range r.Nodes {
			reading := nodes[n.ID]
			hasOldNodes = hasOldNodes || reading.Old
			if statusErr != nil || isPartitioned(n, reading) {
				continue
			}

			// An edge that has changed its core node is known to both, so take the newest report.
			for _, e := range reading.Figures.GetEdges() {
				if known := reports[e.GetIncarnation()]; known == nil || e.GetAgeMs() < known.GetAgeMs() {
					reports[e.GetIncarnation()] = e
				}
			}

			// A replica that lags counts too few messages, so take the highest rate.
			for _, room := range reading.Figures.GetRooms() {
				if room.GetMessagesPerS() > rooms[room.GetRoom()].GetMessagesPerS() {
					rooms[room.GetRoom()] = room
				}
			}
		}
	}

	for _, r := range v.Regions {
		activity := RegionActivity{Name: r.Name, Health: Unknown}
		if statusErr != nil {
			activity.Problems = []string{statusErr.Error()}
		} else {
			activity.evaluate(&r, state.GetEdges(), nodes, reports, hasOldNodes)
		}
		out.Regions = append(out.Regions, activity)
	}

	for _, e := range reports {
		out.Edges = append(out.Edges, EdgeActivity{e.GetName(), e.GetRegion(), e.GetClients(), rounded(e.GetPublishedPerS()), e.GetAgeMs(), e.GetVersion()})
	}
	slices.SortFunc(out.Edges, func(a, b EdgeActivity) int {
		return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.Name, b.Name))
	})

	for _, r := range rpc.Busiest(slices.Collect(maps.Values(rooms))) {
		out.Rooms = append(out.Rooms, RoomActivity{r.GetRoom(), rounded(r.GetMessagesPerS()), r.GetMembers()})
	}
	return out
}

// AddProblems adds the cluster's list of problems to the regions. A problem of the whole cluster appears in each of them,
// but degrades none.
func (a *Activity) AddProblems(list []problem.Item) {
	for _, p := range list {
		if p.Unreachable() {
			continue // evaluate has newer readings, from every node
		}

		isRegional := slices.ContainsFunc(a.Regions, func(r RegionActivity) bool { return r.Name == p.Region })
		for i := range a.Regions {
			r := &a.Regions[i]
			if isRegional && r.Name != p.Region {
				continue
			}
			r.Problems = append(r.Problems, p.String())
			if isRegional && r.Health != Down {
				r.Health = Degraded
			}
		}
	}
}

// isPartitioned reports whether a node is partitioned from the rest of the cluster. A node that reports no problem
// to us is not, even if the node that supplied the cluster's status cannot reach it.
func isPartitioned(n Node, r Reading) bool {
	return !n.Reachable && (r.Figures == nil || r.Figures.GetProblem() != "")
}

// evaluate sets the health and the figures of a region. During an upgrade (hasOldNodes), an edge may
// be silent only because its core node takes no reports.
func (a *RegionActivity) evaluate(r *Region, edges []*rpc.Edge, nodes map[string]Reading, reports map[uint64]*rpc.EdgeActivity, hasOldNodes bool) {
	a.Problems = []string{}
	report := func(format string, args ...any) { a.Problems = append(a.Problems, fmt.Sprintf(format, args...)) }

	nodesUp := 0
	for _, n := range r.Nodes {
		switch reading := nodes[n.ID]; {
		case isPartitioned(n, reading):
			report("core node %s cannot be reached", n.ID)
			continue
		case !n.Reachable:
			report("core node %s cannot be reached from some other nodes", n.ID)
		}
		nodesUp++
	}

	silentEdges, oldEdges := 0, 0
	for _, e := range edges {
		switch {
		case e.GetRegion() != r.Name, reports[e.GetIncarnation()] != nil:
			// The edge is in another region, or has reported.
		case hasOldNodes || rpc.EdgeLevel(e) < rpc.LevelSettings:
			// No report can be expected, because the edge or its core node may be too old for reports.
			oldEdges++
		default:
			silentEdges++
			report("edge %s does not report", e.GetName())
		}
	}

	ownReports := slices.DeleteFunc(slices.Collect(maps.Values(reports)), func(e *rpc.EdgeActivity) bool { return e.GetRegion() != r.Name })
	a.Edges = len(ownReports)

	// Old edges send no reports, so a region that has only those may still be up.
	nothingResponds := nodesUp == 0 && len(ownReports) == 0
	mayBeUp := len(r.Nodes) == 0 && oldEdges > 0
	if nothingResponds && !mayBeUp {
		a.Health = Down
		if len(a.Problems) == 0 {
			report("it has no core node and no edge")
		}
		return
	}

	// The figures stay unknown if they would leave out old edges, or show zero only because no edge has reported.
	allSilent := len(ownReports) == 0 && silentEdges > 0
	if oldEdges == 0 && !allSilent {
		a.sum(ownReports)
	}

	unmeasured := oldEdges > 0 || slices.ContainsFunc(ownReports, func(e *rpc.EdgeActivity) bool { return e.GetExperience() == nil })
	usersSuffer := slices.ContainsFunc(ownReports, func(e *rpc.EdgeActivity) bool { return len(e.GetExperience().GetSymptoms()) > 0 })
	switch {
	case len(a.Problems) > 0 || usersSuffer:
		a.Health = Degraded
	case unmeasured:
		a.Health = Unknown
	default:
		a.Health = Healthy
	}

	// This comes last, because an upgrade does not degrade a region.
	if unmeasured {
		report("its service is unknown until all edges and core nodes are upgraded")
	}
}

func (a *RegionActivity) sum(edges []*rpc.EdgeActivity) {
	total := func(of func(*rpc.EdgeActivity) float64) *float64 {
		sum := 0.0
		for _, e := range edges {
			sum += of(e)
		}
		return new(rounded(sum))
	}
	a.Published = total((*rpc.EdgeActivity).GetPublishedPerS)
	a.Delivered = total((*rpc.EdgeActivity).GetDeliveredPerS)
	a.Errors = total((*rpc.EdgeActivity).GetErrorsPerS)
	a.Refused = total((*rpc.EdgeActivity).GetRefusedPerS)

	var clients uint64
	counts := map[[2]float64]uint64{} // by a bucket's bounds
	for _, e := range edges {
		clients += uint64(e.GetClients())
		for _, b := range e.GetLatency() {
			counts[[2]float64{b.GetFromMs(), b.GetToMs()}] += b.GetCount()
		}
	}
	a.Clients = &clients
	a.P50 = quantile(counts, 0.5)
	a.P99 = quantile(counts, 0.99)
}

// quantile interpolates within a bucket, as Prometheus does. It returns nil if nothing was counted.
// For example, the median of {[10, 20]: 4} is 15.
func quantile(counts map[[2]float64]uint64, q float64) *float64 {
	rank := 0.0
	for _, n := range counts {
		rank += q * float64(n)
	}

	for _, bounds := range slices.SortedFunc(maps.Keys(counts), func(a, b [2]float64) int { return slices.Compare(a[:], b[:]) }) {
		n := float64(counts[bounds])
		if n > 0 && rank <= n {
			return new(rounded(bounds[0] + (bounds[1]-bounds[0])*rank/n))
		}
		rank -= n
	}
	return nil
}

// rounded returns x with two decimals. JSON has no NaN and no infinity, so they become 0.
func rounded(x float64) float64 {
	x = math.Round(x*100) / 100
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return 0
	}
	return x
}
