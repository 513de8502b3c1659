package edgenode

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/cluster/problem/watch"
)

// reportProblems tells core what needs an operator, until ctx ends. A healthy edge sends nothing. embedder is
// Options.Problems.
func (e *Edge) reportProblems(ctx context.Context, monitor *watch.Monitor, embedder func() map[string]error) {
	hadProblems := false
	monitor.Run(ctx, func(ctx context.Context) {
		now := time.Now()
		all := problem.CertificateExpires.FromErrors(e.secure.CheckExpiry(now), e.listeners.cert.CheckExpiry(now))
		if embedder != nil {
			for runbook, err := range embedder() {
				all = append(all, problem.Kind(runbook).FromErrors(err)...)
			}
		}
		all = monitor.Problems(all...)

		// One empty report tells core that the problems are gone.
		if len(all) == 0 && !hadProblems {
			return
		}
		hadProblems = len(all) > 0
		if err := e.core.ReportProblems(ctx, all); err != nil {
			e.log.Debug("could not report problems to core", "error", err)
		}
	})
}
