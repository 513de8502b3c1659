package adapter

import (
	"net/http"
	"slices"
	"strings"
	"time"

	authorisation "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/metrics/pkg/apis/external_metrics/v1beta1"
)

// masters are the users who may do everything in a cluster. With such a user the API
// server checks that this server is available.
const masters = "system:masters"

// authorise returns nil if the user may make the request, otherwise the reason for
// the refusal.
func (a *authoriser) authorise(r *http.Request, u user, namespace, metric string) error {
	if slices.Contains(u.Groups, masters) {
		return nil
	}

	question := authorisation.SubjectAccessReviewSpec{User: u.Username, UID: u.UID, Groups: u.Groups, Extra: map[string]authorisation.ExtraValue{}}
	for key, values := range u.Extra {
		question.Extra[key] = authorisation.ExtraValue(values)
	}
	if metric != "" {
		// Kubernetes uses the verb "list" for metrics, because each metric is a list
		// of values.
		question.ResourceAttributes = &authorisation.ResourceAttributes{
			Namespace: namespace, Verb: "list", Group: v1beta1.GroupName, Version: v1beta1.SchemeGroupVersion.Version, Resource: metric,
		}
	} else {
		question.NonResourceAttributes = &authorisation.NonResourceAttributes{Path: r.URL.Path, Verb: strings.ToLower(r.Method)}
	}

	status, err := a.reviewAccess(r, question)
	switch {
	case err != nil:
		return a.unavailable(err)
	case status.Allowed && !status.Denied:
		return nil
	case metric != "":
		return refusal(http.StatusForbidden, metav1.StatusReasonForbidden, "%s may not list %s.%s in namespace %s", u.Username, metric, v1beta1.GroupName, namespace)
	}
	return refusal(http.StatusForbidden, metav1.StatusReasonForbidden, "%s may not get %s", u.Username, r.URL.Path)
}

// reviewAccess asks the cluster whether a user has a permission.
func (a *authoriser) reviewAccess(r *http.Request, question authorisation.SubjectAccessReviewSpec) (authorisation.SubjectAccessReviewStatus, error) {
	key := encode(question)
	if status, ok := a.accessCache.get(key, time.Now()); ok {
		return status, nil
	}

	q := &authorisation.SubjectAccessReview{Spec: question}
	if err := review(r.Context(), a.api.accessReviews, "subjectaccessreviews", q); err != nil {
		return authorisation.SubjectAccessReviewStatus{}, err
	}
	a.accessCache.put(key, q.Status, time.Now())
	return q.Status, nil
}
