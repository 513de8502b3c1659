package render

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// jobPod is a restricted pod that runs once. Its container and its ServiceAccount have the part's name.
func (c *cluster) jobPod(part string, needs corev1.ResourceRequirements) corev1.PodSpec {
	user := new(int64(65532))
	pod := corev1.PodSpec{
		ServiceAccountName: part, AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), RestartPolicy: corev1.RestartPolicyNever,
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot: new(true), RunAsUser: user, RunAsGroup: user, FSGroup: user,
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
		Containers: []corev1.Container{{
			Name: part, Image: "barrage", Resources: needs, TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}},
	}
	if c.fleet.Flux.Pull != "" {
		pod.ImagePullSecrets = []corev1.LocalObjectReference{{Name: c.fleet.Flux.Pull}}
	}
	return pod
}

// outsideMesh returns the metadata that keeps a Job's pod out of service meshes. With a mesh's proxy, the pod might never end.
func outsideMesh(labels object) object {
	return object{
		"labels":      spec.Merge(labels, object{"sidecar.istio.io/inject": "false", "istio.io/dataplane-mode": "none"}),
		"annotations": object{"linkerd.io/inject": "disabled"},
	}
}
