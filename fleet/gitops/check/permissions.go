package check

import (
	"context"
	"encoding/json"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// An access is a request. Its resource is written RESOURCE[.GROUP][/SUBRESOURCE].
type access struct{ verb, resource, namespace string }

func (a access) String() string {
	return strings.TrimSuffix(a.verb+" "+a.resource+" in "+a.namespace, " in ")
}

const (
	kustomizations = "kustomizations.kustomize.toolkit.fluxcd.io"
	repositories   = "gitrepositories.source.toolkit.fluxcd.io"
)

// needed returns the permissions for status and rollouts. Before the fleet has started, it adds those to start it.
func (c *cluster) needed() (list []access) {
	add := func(namespace, verbs string, resources ...string) {
		for _, resource := range resources {
			for verb := range strings.FieldsSeq(verbs) {
				list = append(list, access{verb, resource, namespace})
			}
		}
	}

	fleetNamespace := c.fleet.Namespace
	fluxNamespace := c.Flux.Namespace
	add(fleetNamespace, "list", "deployments.apps", "statefulsets.apps", "pods", "services", "events")
	add(fleetNamespace, "get create", "pods/portforward")
	add(fluxNamespace, "get", repositories)
	add(fluxNamespace, "list", kustomizations, "events")
	if c.started {
		return list
	}

	add("", "create", "namespaces")
	add(fleetNamespace, "create", "secrets")
	add(fluxNamespace, "create", "secrets")
	add(fluxNamespace, "create patch", repositories, kustomizations)
	if !c.Flux.Existing {
		add("", "create patch", "customresourcedefinitions.apiextensions.k8s.io", "clusterrolebindings.rbac.authorization.k8s.io")
		add("", "create bind escalate", "clusterroles.rbac.authorization.k8s.io")
		add(fluxNamespace, "create", "deployments.apps", "serviceaccounts", "services", "networkpolicies.networking.k8s.io")
	}
	return list
}

func (c *cluster) permissions(ctx context.Context) error {
	var denied []string
	for _, a := range c.needed() {
		permitted, err := c.allowed(ctx, "", a)
		if err != nil {
			return err
		}
		if !permitted {
			denied = append(denied, a.String())
		}
	}

	switch {
	case len(denied) > 0:
		c.add(Problem, "you may not: "+strings.Join(denied, ", "), "ask the cluster's administrator for these permissions")
	case c.started:
		c.add(OK, "you may read the status and roll out", "")
	default:
		c.add(OK, "you may start the fleet and roll out", "")
	}
	return nil
}

// allowed asks whether a ServiceAccount in Flux's namespace may do something; without an
// account, whether the user may. The API server does not store such a review.
func (c *cluster) allowed(ctx context.Context, account string, a access) (bool, error) {
	resource, subresource, _ := strings.Cut(a.resource, "/")
	resource, group, _ := strings.Cut(resource, ".")

	kind := "SelfSubjectAccessReview"
	question := map[string]any{"resourceAttributes": map[string]string{
		"verb": a.verb, "group": group, "resource": resource, "subresource": subresource, "namespace": a.namespace,
	}}
	if account != "" {
		kind = "SubjectAccessReview"
		question["user"] = "system:serviceaccount:" + c.Flux.Namespace + ":" + account
		question["groups"] = []string{"system:authenticated", "system:serviceaccounts", "system:serviceaccounts:" + c.Flux.Namespace}
	}

	body, err := json.Marshal(map[string]any{"apiVersion": "authorization.k8s.io/v1", "kind": kind, "spec": question})
	if err != nil {
		return false, err
	}
	review, err := send(ctx, c.api.Post().AbsPath("/apis/authorization.k8s.io/v1", strings.ToLower(kind)+"s").SetHeader("Content-Type", "application/json").Body(body))
	if err != nil {
		return false, err
	}
	permitted, _, err := unstructured.NestedBool(review.Object, "status", "allowed")
	return permitted, err
}
