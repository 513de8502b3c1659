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

// An authoriser asks the cluster who may read the metrics. Without a response, requests are
// refused.
type authoriser struct {
	api   *kubernetes
	trust atomic.Pointer[trust] // never nil
	log   *slog.Logger

	tokenCache  *cache[authentication.TokenReviewStatus]
	accessCache *cache[authorisation.SubjectAccessReviewStatus]

	outageLog, badCredentialLog rate.Sometimes // limit the number of log lines
}

// newAuthoriser reads which CAs the cluster trusts. follow keeps that up to date.
func newAuthoriser(ctx context.Context, kubeconfig string, log *slog.Logger) (*authoriser, error) {
	api, err := dial(kubeconfig)
	if err != nil {
		return nil, err
	}
	a := &authoriser{
		api: api, log: log, tokenCache: newCache[authentication.TokenReviewStatus](), accessCache: newCache[authorisation.SubjectAccessReviewStatus](),
		outageLog: rate.Sometimes{Interval: complainEvery}, badCredentialLog: rate.Sometimes{Interval: complainEvery},
	}
	a.trust.Store(&trust{})
	if _, err := a.readMap(ctx); err != nil {
		return nil, err
	}
	return a, nil
}

// admit returns nil if the request may be served, otherwise the reason for the
// refusal. metric is empty if the request is not for a metric.
func (a *authoriser) admit(r *http.Request, namespace, metric string) error {
	for name := range r.Header {
		if strings.HasPrefix(name, "Impersonate-") {
			return refusal(http.StatusBadRequest, metav1.StatusReasonBadRequest, "to impersonate a user, send the request through the Kubernetes API server")
		}
	}
	u, err := a.identify(r)
	if err != nil {
		return err
	}
	return a.authorise(r, u, namespace, metric)
}

// unavailable returns the refusal for the case that the Kubernetes API does not respond.
func (a *authoriser) unavailable(err error) error {
	a.outageLog.Do(func() {
		a.log.Error("refusing requests for external metrics, because the Kubernetes API does not answer who may read them", "error", err)
	})
	return refusal(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, "the Kubernetes API does not answer whether this is allowed; try again")
}
