package activity

import (
	"sync"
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

// Problems are the newest problem reports of other processes. The zero value is ready to use.
type Problems struct {
	mu   sync.Mutex                 // guards the field below
	kept map[[2]string]keptProblems // by region and source
}

type keptProblems struct {
	report *rpc.ProblemReport
	size   int
	at     time.Time
}

// Record replaces the report of a process. Its error is a gRPC status.
func (p *Problems) Record(in *rpc.ProblemReport, now time.Time) error {
	size := proto.Size(in)
	if in.GetSource() == "" || size > maxProblemReport {
		return status.Errorf(codes.InvalidArgument, "a report of problems needs a source, and must have at most %d bytes", maxProblemReport)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	key := [2]string{in.GetRegion(), in.GetSource()}
	used := p.expire(now)
	if used-p.kept[key].size+size > maxProblemBytes {
		return status.Errorf(codes.ResourceExhausted, "this node keeps at most %d bytes of problems", maxProblemBytes)
	}
	if p.kept == nil {
		p.kept = map[[2]string]keptProblems{}
	}
	p.kept[key] = keptProblems{in, size, now}
	return nil
}

// Fresh returns the reports that still count. They are shared and read only.
func (p *Problems) Fresh(now time.Time) (all []*rpc.ProblemReport) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expire(now)
	for _, k := range p.kept {
		all = append(all, k.report)
	}
	return all
}

// expire deletes stale reports, and returns the size of the others.
func (p *Problems) expire(now time.Time) (size int) {
	for key, k := range p.kept {
		if now.Sub(k.at) > problem.ReportStale {
			delete(p.kept, key)
		} else {
			size += k.size
		}
	}
	return size
}
