package control

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of the edges' reports about their filter rules. Reports above a limit are shortened or left out. An edge is
// never refused because of its reports.
const (
	maxReports    = 64      // per edge
	maxReportText = 64      // in bytes: a mode or engine
	maxProblem    = 512     // in bytes: a problem
	maxEdgeReport = 8 << 10 // in bytes: all reports of an edge
	// maxAllReports bounds the reports of all edges together, in bytes. It is a quarter of what the state may have as
	// one message, and enough for 4,096 edges with two sets each.
	maxAllReports = 1 << 20
)

// BoundReports reduces an edge's reports to the limits of one edge, in place.
func BoundReports(reports []*rpc.FilterReport) []*rpc.FilterReport {
	return boundReports(reports, maxEdgeReport)
}

// boundReports also keeps the reports within space, the unused part of maxAllReports.
func boundReports(reports []*rpc.FilterReport, space int) []*rpc.FilterReport {
	space = min(space, maxEdgeReport)
	for i, r := range reports {
		if i == maxReports {
			return reports[:i]
		}

		r.Name = truncate(r.Name, maxSetName)
		r.Mode = truncate(r.Mode, maxReportText)
		r.Engine = truncate(r.Engine, maxReportText)
		r.Problem = truncate(r.Problem, maxProblem)

		space -= reportSize(r)
		if space < 0 {
			return reports[:i]
		}
	}
	return reports
}

func truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return strings.ToValidUTF8(s[:n], "")
}

// reportSize returns the size that a report adds to an edge's message, including 3 bytes for its tag and length.
func reportSize(r *rpc.FilterReport) int { return proto.Size(r) + 3 }

func reportsSize(reports []*rpc.FilterReport) (n int) {
	for _, r := range reports {
		n += reportSize(r)
	}
	return n
}

func sameReports(a, b []*rpc.FilterReport) bool {
	return slices.EqualFunc(a, b, func(x, y *rpc.FilterReport) bool { return proto.Equal(x, y) })
}

// recordRefusals records the filter versions that an edge has newly refused.
func (c *Control) recordRefusals(actor string, before, e *rpc.Edge) {
	for _, r := range e.Filters {
		known := slices.ContainsFunc(before.GetFilters(), func(o *rpc.FilterReport) bool { return o.Name == r.Name && o.Refused == r.Refused })
		if r.Refused != 0 && !known {
			c.recordEdge(actor, "filter_refused", fmt.Sprintf("%s (%x) in %s refuses %s version %d: %s", e.Name, e.Incarnation, e.Region, r.Name, r.Refused, r.Problem))
		}
	}
}
