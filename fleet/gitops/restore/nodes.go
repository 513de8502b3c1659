package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
)

// A node is a core node, as the survey has found it. Its pod and claim may be missing.
type node struct {
	name    string
	cluster *Cluster
	set     *appsv1.StatefulSet
	pod     corev1.Pod
	claim   corev1.PersistentVolumeClaim
	helper  *helper
}

func (c *Cluster) findNodes(ctx context.Context) (nodes []*node, err error) {
	c.sets, err = list[appsv1.StatefulSet](ctx, c, statefulSets, "core")
	switch {
	case err != nil && c.Release == "":
		return nil, fmt.Errorf("%w\nIts core nodes could go on as a second cluster. Repair the access or, if you are sure that they are down, pass --without %s", err, c.Name)
	case err != nil:
		return nil, err
	case len(c.sets) == 0 && (c.Release != "" || len(c.Addresses) > 0):
		return nil, fmt.Errorf("its core nodes are not in the namespace %s; check the kubeconfig's context, or install Barrage there first", c.Namespace)
	}

	for i := range c.sets {
		set := &c.sets[i]
		for ordinal := range replicas(set) {
			n := &node{name: fmt.Sprintf("%s-%d", set.Name, ordinal), cluster: c, set: set}
			if n.pod, err = get[corev1.Pod](ctx, c, pods, n.name); err != nil {
				return nil, err
			}
			if n.claim, err = get[corev1.PersistentVolumeClaim](ctx, c, claims, "data-"+n.name); err != nil {
				return nil, err
			}
			nodes = append(nodes, n)
		}
	}
	return nodes, nil
}

// replicas is the size of a set when it is not stopped.
func replicas(set *appsv1.StatefulSet) int {
	if n, err := strconv.Atoi(set.Annotations[observe.StoppedForRestore]); err == nil {
		return n
	}
	return int(*set.Spec.Replicas)
}

// ownContainer returns Barrage's container. A patch may have put a sidecar first.
func ownContainer(t *corev1.PodTemplateSpec) corev1.Container {
	i := slices.IndexFunc(t.Spec.Containers, func(c corev1.Container) bool { return c.Name == t.Labels[partLabel] })
	return t.Spec.Containers[max(0, i)]
}

func (n *node) votes() bool {
	return !slices.Contains(ownContainer(&n.set.Spec.Template).Args, "--learner")
}

func (n *node) address() string {
	for _, arg := range ownContainer(&n.set.Spec.Template).Args {
		if address, ok := strings.CutPrefix(arg, "--advertise="); ok {
			return strings.ReplaceAll(address, "$(POD_NAME)", n.name)
		}
	}
	return n.cluster.Addresses[n.name]
}

func ready(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue })
}

// stop returns when no core pod exists.
func (r *Restore) stop(ctx context.Context) error {
	if r.journal.step == notBegun {
		if err := r.record(ctx, stopping); err != nil {
			return err
		}
	}

	r.sayf("Stopping the core nodes.")
	return r.await(ctx, func() error {
		// Scale down on every attempt, because an apply that Flux had already begun may undo it.
		if err := r.scale(ctx, true); err != nil {
			return err
		}

		// Delete the pods directly. The fleet's admission policy keeps the StatefulSet controller from
		// stopping a ready voter while another is down.
		if err := r.eachPod(ctx, "core", func(c *Cluster, p *corev1.Pod) error { return c.remove(ctx, pods, p.Name) }); err != nil {
			return err
		}
		return r.checkPodsGone(ctx, "core")
	})
}

func (r *Restore) start(ctx context.Context) error {
	r.sayf("Starting the core nodes.")
	return r.scale(ctx, false)
}

// scale stops or starts all StatefulSets of core nodes. To stop one, a single patch sets its replicas to 0,
// saves the previous number in an annotation, and tells Flux to leave it alone. Starting reverses all three.
func (r *Restore) scale(ctx context.Context, stop bool) error {
	for _, c := range r.Clusters {
		for _, set := range c.sets {
			size := replicas(&set)
			var savedReplicas, fluxMode any // nil removes an annotation
			if stop {
				savedReplicas = strconv.Itoa(size)
				fluxMode = "disabled"
				size = 0
			}

			annotations := object{observe.StoppedForRestore: savedReplicas, "kustomize.toolkit.fluxcd.io/reconcile": fluxMode, "helm.toolkit.fluxcd.io/driftDetection": fluxMode}
			patched, err := c.patch(ctx, statefulSets, set.Name, object{"spec": object{"replicas": size}, "metadata": object{"annotations": annotations}})
			if err == nil && !stop {
				// If this command stayed the owner of the size, Helm's next change of it would be a conflict.
				others := slices.DeleteFunc(patched.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool { return e.Manager == fieldManager })
				_, err = c.patch(ctx, statefulSets, set.Name, object{"metadata": object{"managedFields": others}})
			}
			if err != nil {
				return fmt.Errorf("scale %s to %d: %w", set.Name, size, err)
			}
		}
	}
	return nil
}

// eachPod calls do for the pods of some parts in all clusters, and joins the errors.
func (r *Restore) eachPod(ctx context.Context, parts string, do func(*Cluster, *corev1.Pod) error) error {
	var errs []error
	for _, c := range r.Clusters {
		found, err := list[corev1.Pod](ctx, c, pods, parts)
		if err != nil {
			return fmt.Errorf("cluster %s: %w", c.Name, err)
		}
		for _, p := range found {
			if err := do(c, &p); err != nil {
				errs = append(errs, fmt.Errorf("pod %s in cluster %s: %w", p.Name, c.Name, err))
			}
		}
	}
	return errors.Join(errs...)
}

func (r *Restore) checkPodsGone(ctx context.Context, part string) error {
	return r.eachPod(ctx, part, func(*Cluster, *corev1.Pod) error {
		return errors.New("it has not stopped; if its machine is off, use kubectl delete pod --force")
	})
}

// awaitService waits for the core nodes, and then for their clients.
func (r *Restore) awaitService(ctx context.Context) error {
	for _, n := range r.nodes {
		if err := r.await(ctx, func() error { return n.serves(ctx) }); err != nil {
			return fmt.Errorf("wait for %s: %w", n.name, err)
		}
	}
	r.sayf("All core nodes are ready. Waiting for edges and federation.")
	return r.awaitClients(ctx)
}

func (n *node) serves(ctx context.Context) error {
	pod, err := get[corev1.Pod](ctx, n.cluster, pods, n.name)
	if err != nil || ready(&pod) {
		return err
	}
	return fmt.Errorf("it is not ready (%s); read its log, or raise --timeout if it is still copying", state(&pod))
}

// followTime is how long a process may still report a refusal of the cluster that ran before the
// restore. It is well above the longest backoff between its attempts to connect.
var followTime = 20 * time.Second

// awaitClients waits until all edges and federation processes serve. It queries the processes themselves, because
// an edge's pod may be ready without core. It restarts those that still refuse the restored cluster after followTime.
func (r *Restore) awaitClients(ctx context.Context) error {
	began := time.Now()
	served := map[types.UID]bool{}

	return r.await(ctx, func() error {
		return r.eachPod(ctx, "edge,federation", func(c *Cluster, p *corev1.Pod) error {
			if served[p.UID] || p.DeletionTimestamp != nil || ended(p) {
				return nil
			}

			err := c.inside.serves(ctx, p.Name)
			served[p.UID] = err == nil

			refusesCluster := err != nil && strings.Contains(err.Error(), clusterid.ErrOther.Error())
			if refusesCluster && time.Since(began) >= min(followTime, r.Timeout/2) {
				r.sayf("Restarting %s, which belongs to another cluster.", p.Name)
				return errors.Join(err, c.remove(ctx, pods, p.Name))
			}
			return err
		})
	})
}

func ended(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodFailed || p.Status.Phase == corev1.PodSucceeded
}

// state describes a pod as Kubernetes does.
func state(p *corev1.Pod) string {
	words := []string{cmp.Or(string(p.Status.Phase), "missing"), p.Status.Message}
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodScheduled {
			words = append(words, c.Message)
		}
	}
	for _, c := range p.Status.ContainerStatuses {
		if waiting := c.State.Waiting; waiting != nil {
			words = append(words, waiting.Reason, waiting.Message)
		} else if end := c.State.Terminated; end != nil {
			words = append(words, strings.TrimSpace(end.Message))
		}
	}
	return strings.Join(slices.DeleteFunc(words, func(s string) bool { return s == "" }), ": ")
}
