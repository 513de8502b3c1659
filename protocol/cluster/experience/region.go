package experience

import (
	"cmp"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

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
