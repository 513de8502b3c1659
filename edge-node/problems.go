package edgenode

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/cluster/problem/watch"
)

// reportProblems tells core what needs an operator, and what this edge enforces, until ctx ends. embedder is
// Options.Problems.
func (e *Edge) reportProblems(ctx context.Context, monitor *watch.Monitor, embedder func() map[string]error) {
	var history access.History
	monitor.Run(ctx, func(ctx context.Context) {
		now := time.Now()
		all := problem.CertificateExpires.FromErrors(e.secure.CheckExpiry(now), e.listeners.cert.CheckExpiry(now))
		if e.cfg.Limits.PerAddress > 0 {
			all = append(all, problem.ProxyNotTrusted.FromErrors(e.listeners.proxies.CheckTrust())...)
		}
		if embedder != nil {
			for runbook, err := range embedder() {
				all = append(all, problem.Kind(runbook).FromErrors(err)...)
			}
		}
		all = monitor.Problems(all...)

		if err := e.core.ReportProblems(ctx, all, history.Report(e.accessSettings(), now)); err != nil {
			e.log.Debug("could not report problems to core", "error", err)
		}
	})
}
