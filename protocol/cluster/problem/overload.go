package problem

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// notableLoad is the rate of bytes from which the load may be why acknowledgements are slow.
const notableLoad = 64 << 10

// explainOverload adds the load, and who sends most of it, to the item about an overloaded leader, or else to the first about slow
// acknowledgements. Core sees only bytes, so both come from the edges' reports.
func (l list) explainOverload(st *rpc.ClusterStatusResponse) {
	explained := slices.IndexFunc(l, func(item Item) bool { return item.Kind == CoreOverloaded })
	if explained < 0 {
		explained = slices.IndexFunc(l, func(item Item) bool { return item.Kind == AcknowledgementsSlow })
	}
	if explained < 0 {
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
	if largest == nil || total < notableLoad && l[explained].Kind != CoreOverloaded {
		return
	}

	l[explained].Cause += fmt.Sprintf(". Messages come to %s a second; the largest sender is %q on edge %s, with %s a second",
		human.Size(total), largest.GetLargestSender(), largestEdge, human.Size(largest.GetLargestSenderBytesPerS()))
}
