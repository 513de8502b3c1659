// Package lease elects the leader of several predictors in a region, with a Lease of
// Kubernetes.
//
// All predictors read the same demand, make the same forecast and answer autoscalers. If
// followers answered 0 or an error, the number of edges would change whenever a Service
// sends an autoscaler to another predictor. Dashboards use the leader's metrics, and only the
// leader writes to other objects of Kubernetes.
package lease

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"

	"github.com/barrage-im/barrage/predictor/kubeconf"
)

// Config is the configuration of the election.
type Config kubeconf.Lease

const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// namespace returns the namespace of the Lease: the configured one, or that of the pod.
func (c Config) namespace() (string, error) {
	if c.Namespace != "" {
		return c.Namespace, nil
	}
	text, err := os.ReadFile(namespaceFile)
	if err != nil {
		return "", errors.New("lease.namespace is missing: set it when this does not run in a pod")
	}
	return strings.TrimSpace(string(text)), nil
}

// An Elector knows whether this predictor leads. Run keeps that up to date.
type Elector struct {
	leads atomic.Bool
	log   *slog.Logger
	cfg   Config // including the default namespace and identity
	api   rest.Interface

	shared *SharedLoad // nil: no load is shared

	annotation string                       // its key; empty: there is none
	annotate   func(identity string) string // returns its value

	// Owned by Run.
	renewed        time.Time // when it started its last successful write to the Lease; zero if another predictor holds the Lease
	observed       observedRenewal
	failedAttempts int // failed attempts in a row
}

// Open prepares an election without sending a request.
func Open(cfg Config, log *slog.Logger) (*Elector, error) {
	e := &Elector{log: log, cfg: cfg}
	if cfg.Name == "" {
		e.leads.Store(true)
		return e, nil
	}

	if err := kubeconf.Lease(cfg).Validate(); err != nil {
		return nil, err
	}

	var err error
	if e.api, err = cfg.leases(); err != nil {
		return nil, err
	}
	if e.cfg.Namespace, err = cfg.namespace(); err != nil {
		return nil, err
	}
	if e.cfg.Identity == "" {
		if e.cfg.Identity, err = os.Hostname(); err != nil {
			return nil, fmt.Errorf("lease.identity is missing, and the host's name cannot be read: %w", err)
		}
	}
	return e, nil
}

// Annotate writes the result of value to an annotation of the Lease, whenever this process renews it. Call it before Run.
func (e *Elector) Annotate(key string, value func(identity string) string) {
	e.annotation = key
	e.annotate = value
}

// Leads reports whether this predictor leads.
func (e *Elector) Leads() bool { return e.leads.Load() }

func (e *Elector) setLeads(leads bool) {
	if e.leads.Swap(leads) != leads {
		e.log.Info("leadership", "leads", leads, "lease", e.cfg.Name)
	}
}
