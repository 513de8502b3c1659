package render

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/barrage-im/barrage/fleet/spec"
	"github.com/barrage-im/barrage/protocol/format/schedule"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// eventsService is the Service through which predictors read the admin API's events.
const eventsService = "federation-ops"

// events returns the predictor's variables and files for announced events. They are variables
// because older versions refuse unknown keys. The file is there even if it is empty, so that a new
// event does not replace the pods.
func (c *cluster) events() (env []corev1.EnvVar, files map[string]string) {
	set := func(key string, value any) {
		if c.f.Process(c.c, "predictor").Config[key] == nil {
			env = append(env, corev1.EnvVar{Name: config.Variable(key), Value: fmt.Sprint(value)})
		}
	}
	if c.f.Federation.Replicas > 0 {
		set("events_url", fmt.Sprintf("http://%s.%s.svc:%d/events", eventsService, c.f.Namespace, spec.OpsPort))
	}
	edges := 0
	for _, other := range c.region.Clusters {
		edges += other.Max
	}
	if edges > c.c.Max {
		set("events_share", float64(c.c.Max)/float64(edges))
	}
	here := slices.DeleteFunc(append([]schedule.Event{}, c.f.Predictor.Events...), func(e schedule.Event) bool {
		return e.Region != "" && e.Region != c.region.Name
	})
	return env, map[string]string{"events.yaml": string(text(schedule.List{Events: here}))}
}

// reachEvents lets the predictor connect to the ops listeners of the cluster's federation processes.
func (c *cluster) reachEvents() []object {
	if c.f.Federation.Replicas == 0 {
		return nil
	}
	pods := func(part string) []networkingv1.NetworkPolicyPeer {
		return []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{MatchLabels: labelled(part)}}}
	}
	port := ports(corev1.ProtocolTCP, spec.OpsPort)
	return []object{
		made("v1", "Service", eventsService, corev1.ServiceSpec{
			Selector: labelled("federation"),
			Ports:    []corev1.ServicePort{{Name: "http-ops", Port: spec.OpsPort, TargetPort: intstr.FromString("ops"), Protocol: corev1.ProtocolTCP}},
		}),
		allow("predictor", "events", networkingv1.NetworkPolicyEgressRule{To: pods("federation"), Ports: port}),
		made("networking.k8s.io/v1", "NetworkPolicy", "federation-from-predictor", networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: labelled("federation")},
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
			Ingress:     []networkingv1.NetworkPolicyIngressRule{{From: pods("predictor"), Ports: port}},
		}),
	}
}

// eventsOutsideMesh keeps the predictor's proxy from using the mesh's TLS, because ops ports bypass
// their pod's proxy.
func eventsOutsideMesh() object {
	return made("networking.istio.io/v1", "DestinationRule", eventsService, object{
		"host": eventsService, "trafficPolicy": object{"tls": object{"mode": "DISABLE"}},
	})
}
