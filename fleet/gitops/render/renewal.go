package render

import (
	"math"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// IssuesAnnotation lists the Secrets that a CronJob creates.
const IssuesAnnotation = "barrage.im/issues"

// A holder is a process with a certificate.
type holder struct{ secret, role, name string }

// renewal creates the certificates that the other parts have requested, and renews them. No part
// depends on it, because pods wait for their Secrets anyway.
func (c *cluster) renewal() component {
	const name = "certificates"
	const caDir = "/etc/barrage/ca"

	var secrets, identities []string
	for _, h := range c.holders {
		secrets = append(secrets, h.secret)
		identities = append(identities, h.role+"/"+h.name)
	}

	pod := c.jobPod(name, resources("10m", 128<<20))
	pod.AutomountServiceAccountToken = new(true)
	pod.RestartPolicy = corev1.RestartPolicyOnFailure
	pod.Containers[0].Args = []string{"fleet", name, "--dir=" + caDir, "--namespace=" + c.fleet.Namespace, "--issue=" + strings.Join(identities, ",")}
	mount(&pod, "ca", spec.CASecret, caDir)

	// The job is scheduled like the core nodes, so that the CA's key stays on machines that are trusted with the data.
	core := c.fleet.Process(c.spec, "core")
	scheduling := process{user: spec.Process{NodeSelector: core.NodeSelector, Tolerations: core.Tolerations}}
	job := object{
		"backoffLimit": math.MaxInt32, // Flux would never retry a failed Job
		"template":     object{"metadata": outsideMesh(object{"app.kubernetes.io/name": name}), "spec": scheduling.pod(pod)},
	}
	daily := object{
		"schedule": "17 3 * * *", "timeZone": "UTC", "successfulJobsHistoryLimit": 1, "jobTemplate": object{"spec": job},
		"concurrencyPolicy": "Replace", // a run that cannot start must not block later ones
	}

	role := object{
		"apiVersion": rbacv1.SchemeGroupVersion.String(), "kind": "Role", "metadata": object{"name": name},
		"rules": []rbacv1.PolicyRule{{APIGroups: []string{""}, Resources: []string{"secrets"}, ResourceNames: secrets, Verbs: []string{"get", "create", "patch", "update"}}},
	}

	// This Job issues the certificates at once, without waiting for the CronJob. A Job is immutable, so its name
	// has a hash of its content. The hash misses the user's patches; for those, "force" lets Flux replace the Job.
	first := newObject("batch/v1", "Job", name+"-"+shortHash(job, c.fleet.Version.Image, c.fleet.Version.Digest), job)
	return component{name: name, after: []string{"base"}, objects: []object{
		role,
		annotate(first, "kustomize.toolkit.fluxcd.io/force", "enabled"),
		annotate(newObject("batch/v1", "CronJob", name, daily), IssuesAnnotation, strings.Join(secrets, " ")),
	}}
}
