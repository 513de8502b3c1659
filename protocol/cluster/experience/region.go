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

// OfRegions returns the service of every region that has a core node, an edge or endpoints, by name. The result is never nil.
func OfRegions(status *rpc.ClusterStatusResponse) []RegionService {
	edgesByRegion := map[string][]EdgeService{}

	allNodesRespond := true
	for _, node := range status.GetState().GetNodes() {
		if !node.GetRemoved() {
			edgesByRegion[node.GetRegion()] = []EdgeService{}
			allNodesRespond = allNodesRespond && survey.Node(status.GetNodes(), node.GetId()) != nil
		}
	}

	expectsUsers := map[string]bool{}
	for _, region := range status.GetState().GetRegions() {
		if region.GetState() == rpc.RegionActive && len(region.GetEndpoints()) > 0 {
			edgesByRegion[region.GetName()] = []EdgeService{}
			expectsUsers[region.GetName()] = true
		}
	}

	for _, node := range status.GetNodes() {
		for _, region := range node.GetLapsedRegions() {
			edgesByRegion[region] = []EdgeService{}
			expectsUsers[region] = true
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

		// A region may have only core nodes. But a node that has not responded may be serving edges of any region.
		if len(region.Edges) == 0 && allNodesRespond && !expectsUsers[name] {
			region.State = Idle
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
