// Package volumes reads and changes the volumes of a cluster's core nodes, which Flux does not
// manage. It never deletes data.
package volumes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/barrage-im/barrage/fleet/gitops/change"
)

const (
	claimPrefix = "data-"
	leavingMark = "barrage.im/leaving-member"
)

// A Cluster is the fleet's namespace in one Kubernetes cluster.
type Cluster struct {
	claims, sets, pods, volumes, classes dynamic.ResourceInterface
}

// New returns a client for a namespace. It sends no request.
func New(cfg *rest.Config, namespace string) (*Cluster, error) {
	client, err := dynamic.NewForConfig(cfg)
	if err != nil {
		return nil, err
	}

	of := func(group, name string) dynamic.NamespaceableResourceInterface {
		return client.Resource(schema.GroupVersionResource{Group: group, Version: "v1", Resource: name})
	}
	return &Cluster{
		claims:  of("", "persistentvolumeclaims").Namespace(namespace),
		sets:    of("apps", "statefulsets").Namespace(namespace),
		pods:    of("", "pods").Namespace(namespace),
		volumes: of("", "persistentvolumes"),
		classes: of("storage.k8s.io", "storageclasses"),
	}, nil
}

// Read returns the claims, and what uses them.
func (c *Cluster) Read(ctx context.Context) (*change.Storage, error) {
	s := &change.Storage{Claims: map[string]change.Claim{}, Sets: map[string]int64{}}

	if err := each(ctx, c.claims, "", func(claim *corev1.PersistentVolumeClaim) {
		if node, ok := strings.CutPrefix(claim.Name, claimPrefix); ok {
			s.Claims[node] = change.Claim{
				Requested: claim.Spec.Resources.Requests.Storage().Value(), Capacity: claim.Status.Capacity.Storage().Value(),
				Fixed: c.whyFixed(ctx, claim.Spec.StorageClassName), Leaving: claim.Annotations[leavingMark],
			}
		} else if claim.Name == "backups" {
			class := claim.Spec.StorageClassName
			s.Backups = &change.Claim{Requested: claim.Spec.Resources.Requests.Storage().Value(), Class: *cmp.Or(class, new("")), Fixed: c.whyFixed(ctx, class)}
		}
	}); err != nil {
		return nil, err
	}

	if err := each(ctx, c.sets, "", func(set *appsv1.StatefulSet) { s.Sets[set.Name], _ = change.Disk(set) }); err != nil {
		return nil, err
	}
	if err := each(ctx, c.pods, "app.kubernetes.io/name in (core,edge)", func(pod *metav1.PartialObjectMetadata) { s.Pods = append(s.Pods, pod.Name) }); err != nil {
		return nil, err
	}
	return s, nil
}

// whyFixed says why a volume of this class cannot grow; empty if it can.
func (c *Cluster) whyFixed(ctx context.Context, class *string) string {
	if class == nil || *class == "" {
		return "it has no storage class"
	}

	o, err := c.classes.Get(ctx, *class, metav1.GetOptions{})
	if err != nil {
		return fmt.Sprintf("its storage class cannot be read: %v", err)
	}
	if allowed, _ := o.Object["allowVolumeExpansion"].(bool); !allowed {
		return "the storage class " + *class + " does not allow expansion"
	}
	return ""
}

// Enlarge requests a larger volume.
func (c *Cluster) Enlarge(ctx context.Context, node string, bytes int64) error {
	return set(ctx, c.claims, claimPrefix+node, resource.NewQuantity(bytes, resource.BinarySI).String(), "spec", "resources", "requests", "storage")
}

// Mark notes on a node's claim that its member is about to be removed.
func (c *Cluster) Mark(ctx context.Context, node, member string) error {
	return set(ctx, c.claims, claimPrefix+node, member, "metadata", "annotations", leavingMark)
}

// Orphan deletes a StatefulSet, but not its pods. The next one of this name adopts them.
func (c *Cluster) Orphan(ctx context.Context, name string) error {
	return unlessGone(c.sets.Delete(ctx, name, metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationOrphan)}))
}

// Release takes a volume from its node, which then gets a new one. The PersistentVolume stays.
func (c *Cluster) Release(ctx context.Context, node string) error {
	claim, err := c.claims.Get(ctx, claimPrefix+node, metav1.GetOptions{})
	if err != nil {
		return unlessGone(err)
	}

	// Without the policy Retain, deleting the claim could delete the data.
	if volume, _, _ := unstructured.NestedString(claim.Object, "spec", "volumeName"); volume != "" {
		if err := set(ctx, c.volumes, volume, "Retain", "spec", "persistentVolumeReclaimPolicy"); unlessGone(err) != nil {
			return err
		}
	}

	if err := c.claims.Delete(ctx, claim.GetName(), *metav1.NewPreconditionDeleteOptions(string(claim.GetUID()))); unlessGone(err) != nil {
		return err
	}
	return unlessGone(c.pods.Delete(ctx, node, metav1.DeleteOptions{})) // a claim stays while a pod uses it
}

func each[T any](ctx context.Context, r dynamic.ResourceInterface, selector string, do func(*T)) error {
	list, err := r.List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return err
	}

	for _, item := range list.Items {
		var typed T
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(item.Object, &typed); err != nil {
			return err
		}
		do(&typed)
	}
	return nil
}

// set changes one field of an object.
func set(ctx context.Context, r dynamic.ResourceInterface, name, value string, field ...string) error {
	patch := map[string]any{}
	if err := unstructured.SetNestedField(patch, value, field...); err != nil {
		return err
	}

	body, err := json.Marshal(patch)
	if err == nil {
		_, err = r.Patch(ctx, name, types.MergePatchType, body, metav1.PatchOptions{})
	}
	return err
}

func unlessGone(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
