package edgenode

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/cluster/problem/watch"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// listTimeout is how long core may take to list the problems. It waits up to 2 s for the other nodes.
const listTimeout = 5 * time.Second

// ServeProblems responds with the problems of the whole cluster. It belongs at problem.Path on the ops listener.
func (e *Edge) ServeProblems(w http.ResponseWriter, r *http.Request) {
	listed, err := e.listed.Get(r.Context(), problem.ShareFor, func(ctx context.Context) (*rpc.ProblemList, error) {
		ctx, cancel := context.WithTimeout(ctx, listTimeout)
		defer cancel()
		return e.core.ListProblems(ctx)
	})

	switch {
	case status.Code(err) == codes.Unimplemented:
		http.Error(w, "the core node of this edge is too old to list problems; upgrade it, or use barrage status", http.StatusNotImplemented)
	case err != nil:
		http.Error(w, "no core node responds: "+status.Convert(err).Message(), http.StatusServiceUnavailable)
	default:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(problem.PageOf(listed)) // fails only if the client has disconnected
	}
}

// reportProblems tells core what needs an operator, and what this edge enforces, until ctx ends.
func (e *Edge) reportProblems(ctx context.Context, monitor *watch.Monitor, opts Options) {
	var history access.History
	monitor.Run(ctx, func(ctx context.Context) {
		now := time.Now()
		all := problem.OfCertificate("cluster", e.secure.CheckExpiry(now), e.secure.CheckFiles())
		all = append(all, problem.OfCertificate("public", e.listeners.cert.CheckExpiry(now), e.listeners.cert.CheckFiles(now))...)
		if e.cfg.Limits.PerAddress > 0 {
			all = append(all, problem.ProxyNotTrusted.FromErrors(e.listeners.proxies.CheckTrust())...)
		}
		if opts.Problems != nil {
			for runbook, err := range opts.Problems() {
				all = append(all, problem.Kind(runbook).FromErrors(err)...)
			}
		}
		all = monitor.Problems(all...)

		settings := e.accessSettings()
		if opts.Settings != nil {
			settings = settings.With(opts.Settings())
		}
		if err := e.core.ReportProblems(ctx, all, history.Report(settings, now), e.keyUses(opts)); err != nil {
			e.log.Debug("could not report problems to core", "error", err)
		}
	})
}

// keyUses returns nil unless a rotation is open, because it looks at every connection.
func (e *Edge) keyUses(opts Options) []*rpc.KeyUse {
	if opts.KeyRotation == nil {
		return nil
	}
	rotation := opts.KeyRotation()
	if len(rotation) == 0 {
		return nil
	}
	return e.verifier.KeyUses(rotation, e.sessions.ConnectedClaims())
}
