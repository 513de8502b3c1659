package experience

import (
	"cmp"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The states of an edge's or a region's service.
const (
	Idle     = "idle" // it has no users
	Good     = "good"
	Unknown  = "unknown" // an edge does not report, or is too old to
	Degraded = "degraded"
)

// States returns all states. A region has the last one of these that any of its edges has.
func States() []string { return []string{Idle, Good, Unknown, Degraded} }

// Figures are the service of an edge or a region during the last Window.
type Figures struct {
	State    string   `json:"state" enum:"service" doc:"idle: there are no users; unknown: an edge does not report, so the figures are incomplete"`
	Symptoms []string `json:"symptoms,omitempty"`
	Users    uint64   `json:"users" doc:"connections now, without canaries; the other figures cover the last 15 s"`
	Entered  uint64   `json:"entered"`
	Refused  uint64   `json:"refused" doc:"attempts to get in that were refused as the client's fault"`
	Shed     uint64   `json:"shed" doc:"attempts to get in that the service could not handle"`
	Accepted uint64   `json:"accepted" doc:"messages; of each sender at most one in 2 s"`
	Failed   uint64   `json:"failed" doc:"the same, for messages that failed in the service"`
	AckMS    uint32   `json:"ack_p90_ms,omitempty" doc:"nine in ten messages are acknowledged within this time; in a region, on its slowest edge"`
	AgeMS    uint32   `json:"age_p90_ms,omitempty" doc:"the same, from a message's entry into the log to its delivery"`
}

// Add includes the figures of an edge.
func (f *Figures) Add(edge Figures) {
	if slices.Index(States(), edge.State) > slices.Index(States(), f.State) {
		f.State = edge.State
	}
	for _, symptom := range edge.Symptoms {
		if !slices.Contains(f.Symptoms, symptom) {
			f.Symptoms = append(f.Symptoms, symptom)
		}
	}

	f.Users += edge.Users
	f.Entered += edge.Entered
	f.Refused += edge.Refused
	f.Shed += edge.Shed
	f.Accepted += edge.Accepted
	f.Failed += edge.Failed
	f.AckMS = max(f.AckMS, edge.AckMS)
	f.AgeMS = max(f.AgeMS, edge.AgeMS)
}

// EdgeService is the service of one edge.
type EdgeService struct {
	Name string `json:"name"`
	Figures
	Refusal string `json:"refusal,omitempty" doc:"the main reason: token, origin, handshake, limit or join"`
}

// RegionService is the service of one region.
type RegionService struct {
	Region string `json:"region"`
	Figures
	Edges []EdgeService `json:"edges"`
}

// OfRegions returns the service of all regions that should serve users, by name. The result is never nil.
func OfRegions(status *rpc.ClusterStatusResponse) []RegionService {
	edgesByRegion := map[string][]EdgeService{}

	// The edges of a lost region leave the state when their leases end. That must not hide the region.
	for _, node := range status.GetState().GetNodes() {
		if !node.GetRemoved() && survey.Node(status.GetNodes(), node.GetId()) == nil {
			edgesByRegion[node.GetRegion()] = []EdgeService{}
		}
	}
	for _, region := range status.GetState().GetRegions() {
		if region.GetState() == rpc.RegionActive && len(region.GetEndpoints()) > 0 {
			edgesByRegion[region.GetName()] = []EdgeService{}
		}
	}

	for _, edge := range status.GetState().GetEdges() {
		report := newestReport(status, edge.GetIncarnation())
		service := EdgeService{Name: edge.GetName(), Figures: figuresOf(report), Refusal: report.GetRefusal()}
		edgesByRegion[edge.GetRegion()] = append(edgesByRegion[edge.GetRegion()], service)
	}

	regions := []RegionService{}
	for _, name := range slices.Sorted(maps.Keys(edgesByRegion)) {
		region := RegionService{Region: name, Edges: edgesByRegion[name]}
		slices.SortFunc(region.Edges, func(a, b EdgeService) int { return cmp.Compare(a.Name, b.Name) })
		for _, edge := range region.Edges {
			region.Add(edge.Figures)
		}

		region.State = cmp.Or(region.State, Unknown)
		regions = append(regions, region)
	}
	return regions
}

// newestReport returns nil if no node has one. An edge that has changed its core node is known to both.
func newestReport(status *rpc.ClusterStatusResponse, incarnation uint64) (newest *rpc.Experience) {
	for _, node := range status.GetNodes() {
		report := node.GetKnownProblems().GetExperiences()[incarnation]
		if newest == nil || report != nil && report.GetReportAgeMs() < newest.GetReportAgeMs() {
			newest = report
		}
	}
	return newest
}

func figuresOf(report *rpc.Experience) Figures {
	state := Good
	switch {
	case report == nil:
		state = Unknown
	case len(report.GetSymptoms()) > 0:
		state = Degraded
	case report.GetUsers() == 0:
		state = Idle
	}

	return Figures{
		State:    state,
		Symptoms: report.GetSymptoms(),
		Users:    uint64(report.GetUsers()),
		Entered:  uint64(report.GetEntered()),
		Refused:  uint64(report.GetRefused()),
		Shed:     uint64(report.GetShed()),
		Accepted: uint64(report.GetAccepted()),
		Failed:   uint64(report.GetFailed()),
		AckMS:    report.GetAckP90Ms(),
		AgeMS:    report.GetAgeP90Ms(),
	}
}
