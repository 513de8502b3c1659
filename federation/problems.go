package federation

import (
	"context"
	"log/slog"
	"slices"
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
		found := slices.Concat(
			problem.OfCertificate("cluster", s.secure.CheckExpiry(now), s.secure.CheckFiles()),
			problem.OfCertificate("public", s.cert.CheckExpiry(now), s.cert.CheckFiles(now)),
			s.signInProblems(),
			s.webhooks.Problems(),
		)

		report := &rpc.ProblemReport{Source: problem.FederationSource + p.name, Region: p.region, Problems: p.monitor.Problems(found...)}
		if err := s.watcher.ReportProblems(ctx, report); err != nil {
			p.log.Debug("could not report problems to core", "error", err)
		}
	})
}

// signInProblems returns the reasons why staff cannot use the console or the admin API.
func (s *Service) signInProblems() (found []*rpc.Problem) {
	if s.verifier.LacksKeySet() {
		found = append(found, problem.StaffCannotSignIn.About("auth.jwks_url", "it cannot use the key set at auth.jwks_url, so it refuses that issuer's tokens; its log has the cause"))
	}
	if s.signIn.NeverReached() {
		found = append(found, problem.StaffCannotSignIn.About("oidc.issuer", "it has not reached the identity provider at oidc.issuer since its start; its log has the cause"))
	}
	return found
}
