package federation

import (
	"context"
	"log/slog"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/cluster/problem/watch"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A problemReporter tells core what needs an operator in this process.
type problemReporter struct {
	monitor      *watch.Monitor
	name, region string
	log          *slog.Logger
}

// run reports until ctx ends. It also sends empty reports, which show that a federation process is running.
func (p problemReporter) run(ctx context.Context, s *Service) {
	p.monitor.Run(ctx, func(ctx context.Context) {
		now := time.Now()
		certificates := problem.CertificateExpires.FromErrors(s.secure.CheckExpiry(now), s.cert.CheckExpiry(now))
		report := &rpc.ProblemReport{Source: problem.FederationSource + p.name, Region: p.region, Problems: p.monitor.Problems(certificates...)}
		if err := s.watcher.ReportProblems(ctx, report); err != nil {
			p.log.Debug("could not report problems to core", "error", err)
		}
	})
}
