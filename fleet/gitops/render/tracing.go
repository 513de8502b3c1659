package render

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// environment has the variables of a process that sends traces: how much memory Go may
// use, and the URL of the collector, if there is one.
func (c *cluster) environment(memory int64) []corev1.EnvVar {
	env := []corev1.EnvVar{goMemory(memory)}
	t := c.fleet.Tracing
	if t.Share == 0 || t.Collector == "" {
		return env
	}
	env = append(env, corev1.EnvVar{Name: "OTEL_EXPORTER_OTLP_ENDPOINT", Value: t.Collector})
	if t.Protocol != spec.OverHTTP { // HTTP is the default of the processes
		env = append(env, corev1.EnvVar{Name: "OTEL_EXPORTER_OTLP_PROTOCOL", Value: t.Protocol})
	}
	return env
}
