package observe

import (
	"cmp"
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

// ownerLabel names the Kustomization that has applied an object.
const ownerLabel = "kustomize.toolkit.fluxcd.io/name"

func isPartName(name string) bool { return strings.HasPrefix(name, partPrefix) }

// folderOf returns the folder that a Kustomization applies, without a leading "./" or "/".
func folderOf(k *unstructured.Unstructured) string {
	return strings.TrimPrefix(path.Clean("/"+Text(k, "spec", "path")), "/")
}

// sourceOf returns the name of the GitRepository that a Kustomization reads; the fleet's own if it names none.
func (c *Cluster) sourceOf(k *unstructured.Unstructured) string {
	return cmp.Or(Text(k, "spec", "sourceRef", "name"), c.place.Source)
}

// Applied returns the fleet's Kustomizations. The root one has the same name as the GitRepository (the source),
// and applies the cluster's folder. It creates one for each part, such as barrage-core, which applies a subfolder.
// The error is a *Conflict if they apply another folder than this cluster's.
func (c *Cluster) Applied(ctx context.Context) (ours []unstructured.Unstructured, err error) {
	list, err := c.kustomizationsIn(ctx, c.place.FluxNamespace)
	if err != nil {
		return nil, err
	}

	for i := range list {
		k := &list[i]
		name := k.GetName()
		source := c.place.Source
		isOurPart := isPartName(name) && c.sourceOf(k) == source && cmp.Or(k.GetLabels()[ownerLabel], source) == source

		// Work out which cluster's folder this Kustomization belongs to.
		folder := folderOf(k)
		remedy := "correct the context in the kubeconfig"
		switch {
		case name == source && source == fluxSystem:
			remedy += ", or set flux.existing if that Flux was there before the fleet"
		case name == source:
		// This is the root Kustomization, so folder is already the cluster's.
		case !isOurPart:
			continue // somebody else's
		case name == partPrefix+"secrets":
			folder = "" // it is not in the cluster's folder
		default:
			folder = path.Dir(folder)
		}

		if folder != "" && folder != "." && folder != c.place.Folder {
			return nil, &Conflict{fmt.Sprintf("this is another cluster: Flux applies %s there, not %s", folder, c.place.Folder), remedy}
		}
		ours = append(ours, *k)
	}
	return ours, nil
}

// uid identifies a cluster to which Flux has not applied anything yet. It is empty if
// the user may not read it.
func (c *Cluster) uid(ctx context.Context) (string, error) {
	n, err := c.client.Resource(namespaces).Get(ctx, c.place.FluxNamespace, metav1.GetOptions{})
	if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return string(n.GetUID()), nil
}

func suspended(o *unstructured.Unstructured) bool {
	suspend, _, _ := unstructured.NestedBool(o.Object, "spec", "suspend")
	return suspend
}

// StoppedForRestore is the annotation of a StatefulSet that a restore has stopped. Its value is the set's size.
const StoppedForRestore = "barrage.im/restore-replicas"

// whyIgnored explains why a Deployment or StatefulSet keeps its pods although Flux
// applies changes; empty if it does not.
func whyIgnored(o *unstructured.Unstructured) string {
	const annotation = "kustomize.toolkit.fluxcd.io/reconcile"
	name := strings.ToLower(o.GetKind()) + "/" + o.GetName()

	if paused, _, _ := unstructured.NestedBool(o.Object, "spec", "paused"); paused {
		return fmt.Sprintf("%s is paused by hand; kubectl -n %s rollout resume %s", name, o.GetNamespace(), name)
	}
	if o.GetAnnotations()[StoppedForRestore] != "" {
		return name + " is stopped for a restore; if barrage fleet restore has ended, run it again"
	}
	if o.GetAnnotations()[annotation] == "disabled" {
		return fmt.Sprintf("Flux ignores %s; kubectl -n %s annotate %s %s-", name, o.GetNamespace(), name, annotation)
	}
	return ""
}
