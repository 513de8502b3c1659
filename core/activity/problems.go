package activity

import (
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	maxProblemReport = 16 << 10  // bytes
	maxProblemBytes  = 128 << 10 // of all reports; the statuses of all nodes must fit into one response
)

var problemLimits = limits{capacity: maxProblemBytes, ttl: problem.ReportStale}

// Problems are the newest problem reports of other processes. The zero value is ready to use.
type Problems struct {
	reports store[[2]string, *rpc.ProblemReport] // by region and source
}

// Record replaces the report of a process. Its error is a gRPC status.
func (p *Problems) Record(in *rpc.ProblemReport, now time.Time) error {
	size := proto.Size(in)
	if in.GetSource() == "" || size > maxProblemReport {
		return status.Errorf(codes.InvalidArgument, "a report of problems needs a source, and must have at most %d bytes", maxProblemReport)
	}

	source := [2]string{in.GetRegion(), in.GetSource()}
	if !p.reports.put(source, entry[*rpc.ProblemReport]{report: in, cost: size, received: now}, problemLimits) {
		return status.Errorf(codes.ResourceExhausted, "this node keeps at most %d bytes of problems", maxProblemBytes)
	}
	return nil
}

// Fresh returns the reports that still count. They are shared and read only.
func (p *Problems) Fresh(now time.Time) (all []*rpc.ProblemReport) {
	for _, stored := range p.reports.fresh(now, problemLimits) {
		all = append(all, stored.report)
	}
	return all
}
