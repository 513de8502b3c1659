package render

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// podIdentityAgent has the addresses at which EKS Pod Identity hands out credentials.
var podIdentityAgent = []string{"169.254.170.23/32", "fd00:ec2::23/128"}

// bucketEnv configures the S3 client.
func bucketEnv(b spec.Backup) (env []corev1.EnvVar) {
	if b.Endpoint != "" {
		env = append(env, corev1.EnvVar{Name: "AWS_ENDPOINT_URL_S3", Value: b.Endpoint})
	}
	if b.Region != "" {
		env = append(env, corev1.EnvVar{Name: "AWS_REGION", Value: b.Region})
	}
	if b.KeysSecret != "" {
		for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
			ref := &corev1.SecretKeySelector{LocalObjectReference: corev1.LocalObjectReference{Name: b.KeysSecret}, Key: name}
			env = append(env, corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: ref}})
		}
	}
	return env
}

// reachBucket lets backups connect to the S3 server and, without static keys, to STS and the pod identity agent.
func (c *cluster) reachBucket() object {
	b := c.fleet.Backup
	out := toAddress(cmp.Or(b.Endpoint, "https://s3.amazonaws.com"), c.fleet.Namespace)
	if b.KeysSecret == "" {
		out = append(out,
			networkingv1.NetworkPolicyEgressRule{Ports: ports(corev1.ProtocolTCP, 443)},
			networkingv1.NetworkPolicyEgressRule{To: networks(podIdentityAgent), Ports: ports(corev1.ProtocolTCP, 80)},
		)
	}
	return allow("backup", "target", out...)
}
