package problem

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// explainOverload adds the load, and who sends most of it, to the items about overloaded leaders. Core sees only bytes, so
// both come from the edges' reports.
func (l *list) explainOverload(st *rpc.ClusterStatusResponse) {
	if !slices.ContainsFunc(*l, func(item Item) bool { return item.Kind == CoreOverloaded }) {
		return
	}

	// An edge that has changed its core node is known to both.
	reports := map[uint64]*rpc.Experience{}
	for _, node := range st.GetNodes() {
		for incarnation, report := range node.GetKnownProblems().GetExperiences() {
			if known := reports[incarnation]; known == nil || report.GetReportAgeMs() < known.GetReportAgeMs() {
				reports[incarnation] = report
			}
		}
	}

	var total uint64
	var largest *rpc.Experience
	var largestEdge string
	for _, edge := range st.GetState().GetEdges() {
		report := reports[edge.GetIncarnation()]
		total += report.GetSentBytesPerS()
		if report.GetLargestSenderBytesPerS() > largest.GetLargestSenderBytesPerS() {
			largest = report
			largestEdge = edge.GetName()
		}
	}
	if largest == nil {
		return
	}

	load := fmt.Sprintf(". Messages come to %s a second; the largest sender is %q on edge %s, with %s a second",
		human.Size(total), largest.GetLargestSender(), largestEdge, human.Size(largest.GetLargestSenderBytesPerS()))
	for i, item := range *l {
		if item.Kind == CoreOverloaded {
			(*l)[i].Cause += load
		}
	}
}
