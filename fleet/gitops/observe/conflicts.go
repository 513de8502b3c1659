package observe

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// ExternalMetrics is the name of the APIService that a cluster can have only once.
const ExternalMetrics = "v1beta1.external.metrics.k8s.io"

var apiServices = schema.GroupVersionResource{Group: "apiregistration.k8s.io", Version: "v1", Resource: "apiservices"}

// A Conflict says that a fleet file does not fit what is in a cluster.
type Conflict struct{ Cause, Remedy string }

func (e *Conflict) Error() string { return e.Cause + "; " + e.Remedy }

// MetricsConflict returns a *Conflict if the fleet needs the external metrics API and
// another Service has it. Any other error means that this is not known.
func (c *Cluster) MetricsConflict(ctx context.Context) error {
	if !c.place.Adapter {
		return nil
	}

	list, err := c.client.Resource(apiServices).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + ExternalMetrics})
	if err != nil {
		return fmt.Errorf("read who owns the external metrics API: %w", err)
	}

	for i := range list.Items {
		o := &list.Items[i]
		if owner := Text(o, "spec", "service", "namespace") + "/" + Text(o, "spec", "service", "name"); owner != c.place.Namespace+"/predictor" {
			return &Conflict{
				"the external metrics API belongs to the Service " + owner + ", so the autoscaler cannot read the predictor",
				"set this cluster's autoscaler to keda if it runs KEDA, otherwise to none",
			}
		}
	}
	return nil
}

// FluxConflict returns a *Conflict if the fleet runs in the cluster with another source, or
// in another namespace of Flux, than described. Any other error means that this is not known.
func (c *Cluster) FluxConflict(ctx context.Context) error {
	list, err := c.kustomizationsIn(ctx, metav1.NamespaceAll)
	if apierrors.IsForbidden(err) {
		// The user may not list all namespaces, so try the two in which the fleet's Flux is likely to be.
		list, err = c.kustomizationsIn(ctx, slices.Compact([]string{c.place.FluxNamespace, fluxSystem})...)
	}

	// Look for a conflict in whatever could be read. An error is reported only if there is none.
	for i := range list {
		k := &list[i]
		// Consider only this cluster's parts. For example, the Kustomization barrage-core applies FOLDER/core.
		if !isPartName(k.GetName()) || folderOf(k) != c.place.Folder+"/"+k.GetName()[len(partPrefix):] {
			continue
		}

		source := c.sourceOf(k)
		namespace := cmp.Or(k.GetNamespace(), c.place.FluxNamespace)
		switch {
		case source == c.place.Source && namespace == c.place.FluxNamespace:
			// The part is applied as the fleet file describes.
		case source == fluxSystem:
			return &Conflict{"the fleet runs with its own Flux there, and flux.existing would delete that Flux", "set flux: {existing: false} for this cluster"}
		default:
			return &Conflict{
				"the fleet runs with an existing Flux there, in the namespace " + namespace + ", and changing that would delete its parts or take over that Flux",
				"set flux: {existing: true, namespace: " + namespace + "} for this cluster",
			}
		}
	}

	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("read which Flux applies the fleet: %w", err)
	}
	return nil
}

// kustomizationsIn lists the Kustomizations of some namespaces. If one namespace cannot be read,
// it returns those of the others together with the error.
func (c *Cluster) kustomizationsIn(ctx context.Context, namespaces ...string) (all []unstructured.Unstructured, failed error) {
	for _, namespace := range namespaces {
		list, err := c.client.Resource(kustomizations).Namespace(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			failed = err
			continue
		}
		all = append(all, list.Items...)
	}
	return all, failed
}
