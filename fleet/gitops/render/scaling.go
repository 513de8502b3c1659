package render

import (
	"fmt"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// edgeMatchers select this cluster's edges in a Prometheus that may see other clusters too. The
// PodMonitor sets the labels.
func (c *cluster) edgeMatchers() string {
	matchers := fmt.Sprintf("namespace=%q", c.fleet.Namespace)
	if c.fleet.Options.ServiceMonitor {
		matchers += fmt.Sprintf(",region=%q", c.region.Name)
	}
	// The pattern "NAME|" also matches samples without the label: older ones, and those of other scrape configurations.
	if len(c.region.Clusters) > 1 {
		matchers += fmt.Sprintf(`,barrage_cluster=~"%s|"`, c.spec.Name)
	}
	return matchers
}

// customLoad reports whether the user defines the load, so that its unit and its labels are not known.
func (c *cluster) customLoad() bool {
	userSettings := c.fleet.Process(c.spec, "predictor")
	for _, key := range []string{"demand.query", "demand.prometheus", "plan.per_pod"} {
		name := config.Variable(key)
		if _, set := userSettings.Env[name]; set || userSettings.SecretEnv[name] != "" {
			return true
		}
	}
	return lookUp(userSettings.Config, "demand.query") != nil
}

// predictorSets reports whether the user gives a key of the predictor this value.
func (c *cluster) predictorSets(key, value string) bool {
	userSettings := c.fleet.Process(c.spec, "predictor")
	if text, set := userSettings.Env[config.Variable(key)]; set {
		return text == value
	}
	return fmt.Sprint(lookUp(userSettings.Config, key)) == value
}

// scaledHPA returns the name of the HPA for which the predictor adds edges; empty if it adds none.
func (c *cluster) scaledHPA() string {
	if c.fleet.Predictor.Mode != "publish" || c.predictorSets("lease.name", "") {
		return ""
	}
	return map[string]string{spec.Adapter: "edge", spec.KEDA: "keda-hpa-edge"}[c.spec.Autoscaler]
}

// scalingSettings tell the predictor about the autoscaler, and where its history is kept.
func (c *cluster) scalingSettings(usesPrometheus bool) object {
	settings := object{"state_config_map": "predictor-history"}
	setText(settings, "scale.hpa", c.scaledHPA())

	// With the user's own query or without a load per pod, CPU time cannot be converted to the load.
	if c.customLoad() || c.predictorSets("plan.per_pod", "0") {
		return settings
	}

	// cpu.per_pod is the autoscaler's target for one edge, in cores. The divisor converts from millicores and percent.
	request := resource.MustParse(c.fleet.Edge.CPU)
	settings["cpu.per_pod"] = float64(request.MilliValue()*cpuTarget) / (1000 * 100)
	if usesPrometheus && !c.predictorSets("demand.prometheus", "") {
		settings["cpu.query"] = "sum(rate(process_cpu_seconds_total{" + c.edgeMatchers() + `,pod=~"edge-.*"}[2m]))`
	}
	return settings
}

// scalingRole lets the predictor read the edges' HPA and change their replicas.
func (c *cluster) scalingRole() []object {
	const name = "predictor-scale"
	if c.scaledHPA() == "" {
		return nil
	}
	return []object{
		{
			"apiVersion": rbacv1.SchemeGroupVersion.String(), "kind": "Role", "metadata": object{"name": name},
			"rules": []rbacv1.PolicyRule{
				{APIGroups: []string{"autoscaling"}, Resources: []string{"horizontalpodautoscalers"}, ResourceNames: []string{c.scaledHPA()}, Verbs: []string{"get"}},
				{APIGroups: []string{"apps"}, Resources: []string{"deployments/scale"}, ResourceNames: []string{"edge"}, Verbs: []string{"get", "update"}},
			},
		},
		bind("RoleBinding", name, "Role", name, "predictor", c.fleet.Namespace),
	}
}
