package render

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/format/schedule"
)

// forecastService is the headless Service through which federation processes read the forecasts.
const forecastService = "predictor-ops"

// eventsService is the Service through which predictors read the admin API's events.
const eventsService = "federation-ops"

// The predictor's file of announced events, and its key for the cluster's share of them.
const (
	eventsFile = "events.yaml"
	shareKey   = "events_share"
)

// events returns the predictor's settings and files for announced events. The file is there even if
// it is empty, so that a new event does not replace the pods.
func (c *cluster) events() (settings object, files map[string]string) {
	settings = object{}
	if c.fleet.Federation.Replicas > 0 {
		settings["events_url"] = fmt.Sprintf("http://%s.%s.svc:%d/events", eventsService, c.fleet.Namespace, spec.OpsPort)
	}

	// The clusters of a region share an event's audience, in proportion to their maximum of edges.
	regionEdges := 0
	for _, other := range c.region.Clusters {
		regionEdges += other.Max
	}
	if regionEdges > c.spec.Max {
		settings[shareKey] = float64(c.spec.Max) / float64(regionEdges)
	}
	return settings, map[string]string{eventsFile: c.eventsText()}
}

// eventsText returns the file with the events of the cluster's region.
func (c *cluster) eventsText() string {
	regionEvents := slices.DeleteFunc(append([]schedule.Event{}, c.fleet.Predictor.Events...), func(e schedule.Event) bool {
		return e.Region != "" && e.Region != c.region.Name
	})
	return string(text(schedule.List{Events: regionEvents}))
}

// reachEvents lets the predictor connect to the ops listeners of the cluster's federation processes.
func (c *cluster) reachEvents() []object {
	return c.reachOps("predictor", "federation", "events", eventsService, "")
}

// reachForecasts lets federation processes connect to the ops listeners of the cluster's predictors.
func (c *cluster) reachForecasts() []object {
	return c.reachOps("federation", "predictor", "forecasts", forecastService, corev1.ClusterIPNone)
}

// reachOps returns a Service for the ops listeners of serverPart, and the policies that let clientPart connect to them.
func (c *cluster) reachOps(clientPart, serverPart, purpose, service, clusterIP string) []object {
	if c.fleet.Federation.Replicas == 0 {
		return nil
	}

	pods := func(part string) []networkingv1.NetworkPolicyPeer {
		return []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{MatchLabels: labelled(part)}}}
	}
	port := ports(corev1.ProtocolTCP, spec.OpsPort)
	return []object{
		newObject("v1", "Service", service, corev1.ServiceSpec{
			ClusterIP: clusterIP,
			Selector:  labelled(serverPart),
			Ports:     []corev1.ServicePort{{Name: "http-ops", Port: spec.OpsPort, TargetPort: intstr.FromString("ops"), Protocol: corev1.ProtocolTCP}},
		}),
		allow(clientPart, purpose, networkingv1.NetworkPolicyEgressRule{To: pods(serverPart), Ports: port}),
		newObject("networking.k8s.io/v1", "NetworkPolicy", serverPart+"-from-"+clientPart, networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: labelled(serverPart)},
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
			Ingress:     []networkingv1.NetworkPolicyIngressRule{{From: pods(clientPart), Ports: port}},
		}),
	}
}
