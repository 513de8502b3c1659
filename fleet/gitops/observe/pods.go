package observe

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// Core returns the pods of the core nodes, if the user may list them, and the number of ready pods
// of each StatefulSet.
func (c *Cluster) Core(ctx context.Context) (nodes []corev1.Pod, ready map[string]int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	if _, err := c.Applied(ctx); err != nil { // fails if this is the wrong cluster
		return nil, nil, err
	}

	nodes, err = c.listPods(ctx, "core")
	if err != nil && !apierrors.IsForbidden(err) {
		return nil, nil, err
	}

	sets, err := c.client.Resource(statefulSets).Namespace(c.place.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, nil, err
	}
	ready = map[string]int64{}
	for _, set := range sets.Items {
		ready[set.GetName()] = pods(&set).Ready
	}
	return nodes, ready, nil
}

// nameLabel has the part of a pod, such as edge.
const nameLabel = "app.kubernetes.io/name"

func (c *Cluster) listPods(ctx context.Context, app string) ([]corev1.Pod, error) {
	return c.selectPods(ctx, nameLabel+"="+app)
}

func (c *Cluster) selectPods(ctx context.Context, selector string) ([]corev1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	found, err := c.client.Resource(podResource).Namespace(c.place.Namespace).List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return nil, err
	}

	var list corev1.PodList
	err = runtime.DefaultUnstructuredConverter.FromUnstructured(found.UnstructuredContent(), &list)
	return list.Items, err
}

// IsReady reports whether a pod is ready, and is not stopping.
func IsReady(p *corev1.Pod) bool {
	return !ended(p) && hasCondition(p, corev1.PodReady, corev1.ConditionTrue)
}

func hasCondition(p *corev1.Pod, kind corev1.PodConditionType, status corev1.ConditionStatus) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == kind && c.Status == status })
}

// ended reports whether a pod is being deleted or has terminated. That includes evicted pods, which
// keep their address until they are deleted.
func ended(p *corev1.Pod) bool {
	return p.DeletionTimestamp != nil || p.Status.Phase == corev1.PodFailed || p.Status.Phase == corev1.PodSucceeded
}

// shouldRespond reports whether a pod is expected to serve its metrics. Pods that have not started, have ended,
// or are on a dead machine are not. A pod whose container crashes is, because a new version may be at fault.
func shouldRespond(p *corev1.Pod) bool {
	// When a machine dies, Kubernetes marks its pods as not ready, but their containers keep their last status.
	//nolint:staticcheck // the phase is deprecated, but still valid in a pod's status
	onDeadMachine := p.Status.Phase == corev1.PodUnknown || !IsReady(p) && hasCondition(p, corev1.ContainersReady, corev1.ConditionTrue)
	return p.Status.PodIP != "" && p.Status.Phase != corev1.PodPending && !ended(p) && !onDeadMachine
}
