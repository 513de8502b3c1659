package render

import (
	"fmt"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// cpuTarget is the share of its CPU request that an edge should use, in percent.
const cpuTarget = 70

// forecastPeriodSeconds is the time between two steps up of an autoscaler that follows a forecast.
const forecastPeriodSeconds = 15

// A scalingPace limits how fast an autoscaler adds or removes pods.
type scalingPace struct {
	windowSeconds int32 // the stabilization window
	percent       int32 // the most that may change in one period, as a percentage of the pods
	pods          int32 // the most that may change in one period, as a number of pods
	periodSeconds int32
}

// rules returns the pace as Kubernetes' rules. choose says whether the larger or the smaller of its two limits applies.
func (p scalingPace) rules(choose autoscalingv2.ScalingPolicySelect) *autoscalingv2.HPAScalingRules {
	return &autoscalingv2.HPAScalingRules{StabilizationWindowSeconds: &p.windowSeconds, SelectPolicy: &choose, Policies: []autoscalingv2.HPAScalingPolicy{
		{Type: autoscalingv2.PercentScalingPolicy, Value: p.percent, PeriodSeconds: p.periodSeconds},
		{Type: autoscalingv2.PodsScalingPolicy, Value: p.pods, PeriodSeconds: p.periodSeconds},
	}}
}

// scaler is the autoscaler of the edges. It adds edges at once and removes them
// slowly, because every removed edge forces its clients to reconnect.
func (c *cluster) scaler() object {
	behaviour := &autoscalingv2.HorizontalPodAutoscalerBehavior{
		ScaleUp:   scalingPace{percent: 100, pods: 4, periodSeconds: 30}.rules(autoscalingv2.MaxChangePolicySelect),
		ScaleDown: scalingPace{windowSeconds: 300, percent: 10, pods: 5, periodSeconds: 60}.rules(autoscalingv2.MinChangePolicySelect),
	}
	if c.fleet.Predictor.Mode == "publish" {
		// A forecast comes only one pod start ahead of the load. That leaves no time to double the pods
		// several times, so one step may go all the way to the maximum.
		behaviour.ScaleUp = scalingPace{percent: 100, pods: int32(c.spec.Max), periodSeconds: forecastPeriodSeconds}.rules(autoscalingv2.MaxChangePolicySelect)
	}
	if c.fleet.Options.ExactScaling {
		behaviour.ScaleUp.Tolerance = new(resource.MustParse("0"))
	}

	if c.fleet.Predictor.Mode != spec.Off && c.spec.Autoscaler == spec.KEDA {
		return newObject("keda.sh/v1alpha1", "ScaledObject", "edge", object{
			"scaleTargetRef": object{"name": "edge"}, "minReplicaCount": c.spec.Min, "maxReplicaCount": c.spec.Max, "triggers": c.triggers(),
			"advanced": object{"horizontalPodAutoscalerConfig": object{"behavior": behaviour}},
		})
	}

	metrics := []autoscalingv2.MetricSpec{{Type: autoscalingv2.ResourceMetricSourceType, Resource: &autoscalingv2.ResourceMetricSource{
		Name: corev1.ResourceCPU, Target: autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType, AverageUtilization: new(int32(cpuTarget))},
	}}}
	if c.fleet.Predictor.Mode != spec.Off && c.spec.Autoscaler == spec.Adapter {
		for _, name := range []string{"barrage_load", "barrage_predicted_load"} {
			metrics = append(metrics, autoscalingv2.MetricSpec{Type: autoscalingv2.ExternalMetricSourceType, External: &autoscalingv2.ExternalMetricSource{
				Metric: autoscalingv2.MetricIdentifier{Name: name, Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"region": c.region.Name}}},
				Target: autoscalingv2.MetricTarget{Type: autoscalingv2.AverageValueMetricType, AverageValue: resource.NewQuantity(int64(c.fleet.Edge.PerPod), resource.DecimalSI)},
			}})
		}
	}

	hpa := newObject("autoscaling/v2", "HorizontalPodAutoscaler", "edge", autoscalingv2.HorizontalPodAutoscalerSpec{
		ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "edge"},
		MinReplicas:    new(int32(c.spec.Min)), MaxReplicas: int32(c.spec.Max), Metrics: metrics, Behavior: behaviour,
	})
	// When a cluster switches to KEDA, Flux removes this HPA only after it has applied the ScaledObject.
	// The annotation keeps KEDA from refusing the ScaledObject because the edges still have an HPA.
	return annotate(hpa, "validations.keda.sh/hpa-ownership", "false")
}

// triggers are what KEDA scales by: CPU, the current load and the forecast.
func (c *cluster) triggers() list {
	p := c.predictorProcess()
	target := fmt.Sprint(c.fleet.Edge.PerPod)
	forecast := object{"scalerAddress": fmt.Sprintf("predictor.%s:%d", c.fleet.Namespace, spec.KEDAPort), "targetSize": target, "region": c.region.Name}
	load := object{"type": "external", "metadata": spec.Merge(forecast, object{"metric": "load"})}

	// KEDA queries Prometheus itself if it needs no credentials, so that the load counts without a predictor too.
	needsCredentials := p.text("demand.token_file")+p.text("demand.user")+p.text("demand.tenant")+p.text("demand.ca_file") != ""
	if address := p.text("demand.prometheus"); address != "" && !needsCredentials {
		load = object{"type": "prometheus", "metadata": object{
			"serverAddress": address, "query": p.text("demand.query"), "threshold": target, "ignoreNullValues": "false", // no response is not a load of 0
		}}
	}

	return list{object{"type": "cpu", "metricType": "Utilization", "metadata": object{"value": fmt.Sprint(cpuTarget)}}, load, object{"type": "external", "metadata": forecast}}
}
