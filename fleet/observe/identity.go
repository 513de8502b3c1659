package observe

import (
	"context"
	"fmt"
	"path"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// partPrefix is the beginning of the names of a fleet's Kustomizations.
const partPrefix = "barrage-"

var namespaces = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}

// wrongCluster is the error for a context that leads to the wrong cluster.
type wrongCluster struct{ applied, meant string }

func (e *wrongCluster) Error() string {
	return fmt.Sprintf("this is another cluster: Flux applies %s there, not %s; correct the context in the kubeconfig", e.applied, e.meant)
}

// applied returns Flux's Kustomizations. It returns an error if this is not the
// expected cluster.
func (c *Cluster) applied(ctx context.Context) ([]unstructured.Unstructured, error) {
	list, err := c.client.Resource(kustomizations).Namespace(fluxNamespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for i := range list.Items {
		k := &list.Items[i]
		folder, _, _ := unstructured.NestedString(k.Object, "spec", "path")
		if folder = strings.TrimPrefix(path.Clean("/"+folder), "/"); strings.HasPrefix(k.GetName(), partPrefix) {
			folder = path.Dir(folder)
		} else if k.GetName() != "flux-system" {
			continue
		}
		if c.folder != "" && folder != "" && folder != "." && folder != c.folder {
			return nil, &wrongCluster{folder, c.folder}
		}
	}
	return list.Items, nil
}

// uid identifies a cluster to which Flux has not applied anything yet. It is empty if
// the user may not read it.
func (c *Cluster) uid(ctx context.Context) (string, error) {
	n, err := c.client.Resource(namespaces).Get(ctx, fluxNamespace, metav1.GetOptions{})
	if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return string(n.GetUID()), nil
}

func suspended(o *unstructured.Unstructured) bool {
	is, _, _ := unstructured.NestedBool(o.Object, "spec", "suspend")
	return is
}

// whyIgnored explains why a Deployment or StatefulSet keeps its pods although Flux
// applies changes; empty if it does not.
func whyIgnored(o *unstructured.Unstructured) string {
	const annotation = "kustomize.toolkit.fluxcd.io/reconcile"
	name := strings.ToLower(o.GetKind()) + "/" + o.GetName()
	if paused, _, _ := unstructured.NestedBool(o.Object, "spec", "paused"); paused {
		return fmt.Sprintf("%s is paused by hand; kubectl -n %s rollout resume %s", name, o.GetNamespace(), name)
	}
	if o.GetAnnotations()[annotation] == "disabled" {
		return fmt.Sprintf("Flux ignores %s; kubectl -n %s annotate %s %s-", name, o.GetNamespace(), name, annotation)
	}
	return ""
}
