package restore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	helperPart = "restore"
	helperLife = 24 * 60 * 60 // seconds; it ends the helpers of a run that was killed

	volumeDir = "/var/lib/barrage" // where a helper has its volume, as a core node does
	dataDir   = volumeDir + "/core"
	memoryDir = "/run/restore"
)

// A helper is an idle pod with one volume, in which commands are run. No pod has two volumes,
// because they may be in different zones.
type helper struct {
	cluster    *Cluster
	pod, claim string
	flags      []string // flags for "core restore" that name the files copied into the pod, such as --identity=PATH
}

// nodeHelper creates a helper on the data volume of a core node.
func (r *Restore) nodeHelper(ctx context.Context, n *node) (*helper, error) {
	if n.claim.Name == "" { // a stopped StatefulSet does not create a missing claim
		for _, template := range n.set.Spec.VolumeClaimTemplates {
			if template.Name == "data" {
				n.claim = template
			}
		}
		n.claim.Name = "data-" + n.name
		n.claim.Labels = n.set.Spec.Selector.MatchLabels
		if err := n.cluster.create(ctx, claims, "PersistentVolumeClaim", &n.claim); err != nil {
			return nil, err
		}
	}

	if n.claim.DeletionTimestamp != nil {
		return nil, fmt.Errorf("the claim %s is being deleted; delete the pod %s too, so that it gets a new one", n.claim.Name, n.name)
	}
	return r.newHelper(ctx, n.cluster, &n.set.Spec.Template, n.claim.Name, n.pod.Spec.NodeName)
}

// backupHelper creates a helper on the volume to which the CronJobs write their backups.
func (r *Restore) backupHelper(ctx context.Context) (*helper, error) {
	for _, c := range r.Clusters {
		jobs, err := list[batchv1.CronJob](ctx, c, cronJobs, "backup")
		if err != nil {
			return nil, fmt.Errorf("cluster %s: %w", c.Name, err)
		}

		for _, job := range jobs {
			template := &job.Spec.JobTemplate.Spec.Template
			for _, v := range template.Spec.Volumes {
				if v.Name == "backups" && v.PersistentVolumeClaim != nil {
					return r.newHelper(ctx, c, template, v.PersistentVolumeClaim.ClaimName, "")
				}
			}
		}
	}
	return nil, errors.New("no backups are scheduled to a volume; name backup files or s3://BUCKET/PREFIX/ with --from, or a node that still has its data with --survivor")
}

// newHelper creates a helper that mounts claim. It copies the image, scheduling and security settings from template,
// which belongs to the claim's usual pods. machine is the Kubernetes node that has the volume attached, or empty.
func (r *Restore) newHelper(ctx context.Context, c *Cluster, template *corev1.PodTemplateSpec, claim, machine string) (*helper, error) {
	labels := maps.Clone(template.Labels)
	labels[partLabel] = helperPart
	labels["sidecar.istio.io/inject"] = "false"
	labels["istio.io/dataplane-mode"] = "none"

	container := ownContainer(template)
	podSpec := template.Spec
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			GenerateName: "restore-" + claim + "-", Labels: labels,
			Annotations: map[string]string{"linkerd.io/inject": "disabled"},
		},
		Spec: corev1.PodSpec{
			NodeName: machine, NodeSelector: podSpec.NodeSelector, Affinity: podSpec.Affinity, Tolerations: podSpec.Tolerations, PriorityClassName: podSpec.PriorityClassName,
			ServiceAccountName: podSpec.ServiceAccountName, SecurityContext: podSpec.SecurityContext, ImagePullSecrets: podSpec.ImagePullSecrets,
			AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
			RestartPolicy: corev1.RestartPolicyNever, ActiveDeadlineSeconds: new(int64(helperLife)),
			Containers: []corev1.Container{{
				Name: helperPart, Image: container.Image, ImagePullPolicy: container.ImagePullPolicy, Args: []string{"fleet", "volume", "hold"},
				SecurityContext: container.SecurityContext, TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
				Resources: corev1.ResourceRequirements{ // it must fit beside the node
					Limits: container.Resources.Limits, Requests: corev1.ResourceList{"cpu": resource.MustParse("10m"), "memory": resource.MustParse("64Mi")},
				},
				VolumeMounts: []corev1.VolumeMount{{Name: "volume", MountPath: volumeDir}, {Name: "memory", MountPath: memoryDir}, {Name: "tmp", MountPath: "/tmp"}},
			}},
			Volumes: []corev1.Volume{
				{Name: "volume", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}},
				{Name: "memory", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}}},
				{Name: "tmp", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
			},
		},
	}

	if err := c.create(ctx, pods, "Pod", pod); err != nil {
		return nil, err
	}

	h := &helper{cluster: c, pod: pod.Name, claim: claim}
	r.helpers = append(r.helpers, h)
	return h, nil
}

var errEnded = errors.New("the pod has ended")

// awaitHelpers waits until every helper is ready, and runs "barrage version" in each to check that exec works.
func (r *Restore) awaitHelpers(ctx context.Context) error {
	for _, h := range r.helpers {
		err := r.await(ctx, func() error {
			pod, err := get[corev1.Pod](ctx, h.cluster, pods, h.pod)
			switch {
			case err != nil || ready(&pod):
				return err
			case ended(&pod):
				return fmt.Errorf("%w (%s); its image must be of a version that has barrage fleet restore", errEnded, state(&pod))
			default:
				return fmt.Errorf("%s; see kubectl get events. If a node's volume is lost for good, delete its claim and its pod", state(&pod))
			}
		})
		if err != nil {
			return fmt.Errorf("start a pod on %s in cluster %s: %w", h.claim, h.cluster.Name, err)
		}

		if err := h.run(ctx, nil, io.Discard, "version"); err != nil {
			return err
		}
	}
	return nil
}

// removeHelpers removes this run's helpers, also after an interruption.
func (r *Restore) removeHelpers(ctx context.Context) {
	for _, h := range r.helpers {
		if err := h.cluster.remove(context.WithoutCancel(ctx), pods, h.pod); err != nil {
			r.sayf("Delete the pod %s in cluster %s yourself: %v", h.pod, h.cluster.Name, err)
		}
	}
}

// removeOldHelpers ends the commands that a killed run has left running.
func (r *Restore) removeOldHelpers(ctx context.Context) error {
	if r.DryRun { // it must not disturb a restore that is running
		return nil
	}
	if err := r.eachPod(ctx, helperPart, func(c *Cluster, p *corev1.Pod) error { return c.remove(ctx, pods, p.Name) }); err != nil {
		return err
	}
	return r.await(ctx, func() error { return r.checkPodsGone(ctx, helperPart) })
}

// run runs barrage in the pod. The error has the command's own message.
func (h *helper) run(ctx context.Context, stdin io.Reader, stdout io.Writer, args ...string) error {
	var stderr strings.Builder
	err := h.cluster.inside.exec(ctx, h.pod, args, stdin, stdout, &stderr)
	if ctx.Err() != nil { // stderr may still be written to
		return ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("on %s in cluster %s: %s (%w)", h.claim, h.cluster.Name, strings.TrimSpace(stderr.String()), err)
	}
	return nil
}

// call runs a command, and reads its result. Only that proves that the command has finished: exec
// reports no error for some connections that were dropped.
func (h *helper) call(ctx context.Context, stdin io.Reader, result any, args ...string) error {
	var stdout bytes.Buffer
	if err := h.run(ctx, stdin, &stdout, append(args, "-o", "json")...); err != nil {
		return err
	}
	if err := json.Unmarshal(stdout.Bytes(), result); err != nil {
		return fmt.Errorf("the connection to %s in cluster %s ended without a result: %w", h.pod, h.cluster.Name, err)
	}
	return nil
}
