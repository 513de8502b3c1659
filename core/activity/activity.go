// Package activity keeps a core node's live figures: the newest report of each edge and predictor, and the rates of the
// busiest rooms. They are only in this node's memory, and are not replicated.
package activity

import (
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	maxReports     = 2048    // twice the edges that a cluster is made for
	maxReportBytes = 1 << 10 // bytes; with all latency buckets a report has about half of it
)

var edgeLimits = limits{capacity: maxReports, ttl: rpc.ActivityStale}

// Edges are the newest reports of the edges. The zero value is ready to use.
type Edges struct {
	reports store[uint64, *rpc.EdgeActivity] // by incarnation
}

// Record replaces an edge's report. Its error is a gRPC status.
func (e *Edges) Record(figures *rpc.EdgeActivity, now time.Time) error {
	if proto.Size(figures) > maxReportBytes {
		return status.Errorf(codes.InvalidArgument, "a report has at most %d bytes", maxReportBytes)
	}

	report := entry[*rpc.EdgeActivity]{report: figures, cost: 1, received: now}
	if !e.reports.put(figures.GetIncarnation(), report, edgeLimits) {
		return status.Errorf(codes.ResourceExhausted, "this node keeps the reports of at most %d edges", maxReports)
	}
	return nil
}

// Fresh returns copies of the reports that still count, with their ages.
func (e *Edges) Fresh(now time.Time) (all []*rpc.EdgeActivity) {
	for _, stored := range e.reports.fresh(now, edgeLimits) {
		figures := proto.CloneOf(stored.report)
		figures.AgeMs = stored.ageMS(now)
		all = append(all, figures)
	}
	return all
}

// Experiences returns copies of the verdicts in the reports that still count, by incarnation.
func (e *Edges) Experiences(now time.Time) map[uint64]*rpc.Experience {
	all := map[uint64]*rpc.Experience{}
	for _, stored := range e.reports.fresh(now, edgeLimits) {
		if stored.report.GetExperience() == nil {
			continue
		}

		verdict := proto.CloneOf(stored.report.GetExperience())
		verdict.ReportAgeMs = stored.ageMS(now)
		all[stored.report.GetIncarnation()] = verdict
	}
	return all
}

// Reporting returns the sorted incarnations of the edges whose reports still count.
func (e *Edges) Reporting(now time.Time) (incarnations []uint64) {
	for _, stored := range e.reports.fresh(now, edgeLimits) {
		incarnations = append(incarnations, stored.report.GetIncarnation())
	}
	slices.Sort(incarnations)
	return incarnations
}
