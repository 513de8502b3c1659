package adapter

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	authentication "k8s.io/api/authentication/v1"
	authorisation "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// complainEvery is the shortest time between two log lines about the same problem.
const complainEvery = time.Minute

// A guard asks the cluster who may read the metrics. Without a response, requests are
// refused.
type guard struct {
	api   *kubernetes
	trust atomic.Pointer[trust] // never nil
	log   *slog.Logger

	tokenCache  *cache[authentication.TokenReviewStatus]
	accessCache *cache[authorisation.SubjectAccessReviewStatus]

	outageLog, badCredentialLog rate.Sometimes // limit the number of log lines
}

// newGuard reads which CAs the cluster trusts. follow keeps that up to date.
func newGuard(ctx context.Context, kubeconfig string, log *slog.Logger) (*guard, error) {
	api, err := dial(kubeconfig)
	if err != nil {
		return nil, err
	}
	g := &guard{
		api: api, log: log, tokenCache: newCache[authentication.TokenReviewStatus](), accessCache: newCache[authorisation.SubjectAccessReviewStatus](),
		outageLog: rate.Sometimes{Interval: complainEvery}, badCredentialLog: rate.Sometimes{Interval: complainEvery},
	}
	g.trust.Store(&trust{})
	if _, err := g.readMap(ctx); err != nil {
		return nil, err
	}
	return g, nil
}

// admit returns nil if the request may be served, otherwise the reason for the
// refusal. metric is empty if the request is not for a metric.
func (g *guard) admit(r *http.Request, namespace, metric string) error {
	for name := range r.Header {
		if strings.HasPrefix(name, "Impersonate-") {
			return refusal(http.StatusBadRequest, metav1.StatusReasonBadRequest, "to impersonate a user, send the request through the Kubernetes API server")
		}
	}
	u, err := g.identify(r)
	if err != nil {
		return err
	}
	return g.authorise(r, u, namespace, metric)
}

// unavailable returns the refusal for the case that the Kubernetes API does not respond.
func (g *guard) unavailable(err error) error {
	g.outageLog.Do(func() {
		g.log.Error("refusing requests for external metrics, because the Kubernetes API does not answer who may read them", "error", err)
	})
	return refusal(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, "the Kubernetes API does not answer whether this is allowed; try again")
}
