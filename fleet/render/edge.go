package render

import (
	"fmt"
	"slices"
	"strings"
	"time"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/barrage-im/barrage/fleet/spec"
)

// A pod's grace period is the sum of beforeDrain, the drain and afterDrain. afterDrain is
// a margin for connections that do not move when asked.
const (
	beforeDrain = 5 * time.Second
	afterDrain  = 30 * time.Second

	// affinity is how long the address of a silent client leads to the same edge. It
	// must be longer than a QUIC connection can live without traffic.
	affinity = time.Hour
)

// edge is the edges and their autoscaler.
func (c *cluster) edge() part {
	e := c.f.Edge
	p := part{name: "edge", after: []string{"core"}}
	listen := object{"http": fmt.Sprintf(":%d", spec.HTTPPort), "tcp": fmt.Sprintf(":%d", spec.TCPPort)}
	numbers := []int{spec.HTTPPort, spec.TCPPort}
	names := []string{"http-ws", "tcp-barrage"}
	if e.TLS {
		listen = object{
			"http": "", "https": fmt.Sprintf(":%d", spec.HTTPSPort), "tcps": fmt.Sprintf(":%d", spec.TCPSPort),
			"cert": "/etc/barrage/public/tls.crt", "key": "/etc/barrage/public/tls.key",
		}
		numbers, names = []int{spec.HTTPSPort, spec.TCPSPort}, []string{"https-ws", "tls-barrage"}
	}
	if c.region.OverUDP() {
		listen["quic"] = fmt.Sprintf(":%d", spec.QUICPort)
	}
	if len(e.Origins) > 0 {
		listen["origins"] = e.Origins
	}
	auth, keys := verify("/etc/barrage/edge/", e.Keys, e.JWKS, e.Issuer)
	conf := object{
		"region": c.region.Name, "core": c.addresses(), "tls": "/etc/barrage/tls", "drain": e.Drain.String(), "listen": listen, "auth": auth,
		"limits": object{"max_connections": 2 * e.PerPod}, "filter": object{"dir": "/var/lib/barrage/filter"}, "log": object{"format": "json"},
	}
	if len(c.region.Endpoints) > 0 {
		conf["advertise"] = c.region.Endpoints
	}
	if t := c.f.Tracing; t.Share > 0 {
		conf["tracing"] = object{"share": t.Share, "rate": t.Rate, "names": t.Names}
	}
	p.objects = append(p.objects, config("edge", conf, keys))
	p.objects = append(p.objects, c.certificate("edge-tls", "edge", "edge")...)

	var service []corev1.ServicePort
	var container []corev1.ContainerPort
	var allowed []networkingv1.NetworkPolicyPort
	for i, number := range numbers {
		s := servicePort(names[i], number, corev1.ProtocolTCP)
		if number == spec.HTTPSPort {
			s.Port = 443 // the default port of wss: URLs
		}
		if e.Service == "NodePort" && e.Port > 0 {
			s.NodePort = int32(e.Port + i)
		}
		service = append(service, s)
		container = append(container, corev1.ContainerPort{Name: names[i], ContainerPort: int32(number)})
		allowed = append(allowed, ports(corev1.ProtocolTCP, number)...)
	}
	if c.region.OverUDP() {
		p.objects = append(p.objects, c.overUDP())
		container = append(container, corev1.ContainerPort{Name: "quic", ContainerPort: spec.QUICPort, Protocol: corev1.ProtocolUDP})
		allowed = append(allowed, ports(corev1.ProtocolUDP, spec.QUICPort)...)
	}
	svc := object{"type": e.Service, "ports": service}
	if e.Service == "ClusterIP" {
		svc["externalTrafficPolicy"] = nil // removes that of the base
	}
	p.patches = append(p.patches,
		patch{"Service", "edge", made("v1", "Service", "edge", svc)},
		patch{"NetworkPolicy", "edge", made("networking.k8s.io/v1", "NetworkPolicy", "edge", networkingv1.NetworkPolicySpec{
			Ingress: []networkingv1.NetworkPolicyIngressRule{{Ports: allowed}},
		})},
	)
	pod := corev1.PodSpec{
		TerminationGracePeriodSeconds: new(int64((beforeDrain + e.Drain + afterDrain) / time.Second)),
		Containers: []corev1.Container{{
			Name: "edge", Ports: append(container, corev1.ContainerPort{Name: "ops", ContainerPort: spec.OpsPort}),
			Env: c.environment(int64(e.Memory)), Resources: resources(e.CPU, int64(e.Memory)),
		}},
	}
	if e.TLS {
		pod.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "public", MountPath: "/etc/barrage/public", ReadOnly: true}}
		pod.Volumes = []corev1.Volume{{Name: "public", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "edge-public-tls", DefaultMode: new(int32(0o440))}}}}
		p.objects = append(p.objects, c.publicCertificate()...)
	}
	deployment := made("apps/v1", "Deployment", "edge", object{
		"template": object{"metadata": c.annotated(append(numbers, spec.OpsPort), conf, keys), "spec": plain(pod)},
	})
	if c.f.Options.Istio && c.region.OverUDP() {
		// Istio's analyzers report a conflict because two Services use port 443,
		// although one uses TCP and the other UDP.
		deployment["metadata"] = object{"name": "edge", "annotations": object{"galley.istio.io/analyze-suppress": "IST0116"}}
	}
	p.patches = append(p.patches, patch{"Deployment", "edge", deployment})
	p.objects = append(p.objects, c.reachOthers("edge")...)
	p.objects = append(p.objects, reach("edge", "keys", e.JWKS)...)
	p.objects = append(p.objects, c.reachCollector("edge")...)
	p.objects = append(p.objects, c.scaler())
	return p
}

// servicePort is a port of a Service that leads to the container's port of the same name.
func servicePort(name string, number int, protocol corev1.Protocol) corev1.ServicePort {
	return corev1.ServicePort{Name: name, Port: int32(number), TargetPort: intstr.FromString(name), Protocol: protocol}
}

// overUDP is a separate Service for UDP, because many load balancers support only one
// protocol for each Service. All datagrams of a client reach the same edge, even if
// the client's port changes.
func (c *cluster) overUDP() object {
	e := c.f.Edge
	port := servicePort("quic", 443, corev1.ProtocolUDP)
	if e.Service == "NodePort" {
		port.NodePort = int32(e.Port) // TCP and UDP have separate port numbers
	}
	s := corev1.ServiceSpec{
		Type: corev1.ServiceType(e.Service), Ports: []corev1.ServicePort{port}, Selector: labelled("edge"),
		SessionAffinity:       corev1.ServiceAffinityClientIP,
		SessionAffinityConfig: &corev1.SessionAffinityConfig{ClientIP: &corev1.ClientIPConfig{TimeoutSeconds: new(int32(affinity / time.Second))}},
	}
	if e.Service != "ClusterIP" {
		s.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	}
	service := made("v1", "Service", "edge-quic", s)
	service["metadata"] = object{"name": "edge-quic", "labels": object{"app.kubernetes.io/name": "edge", "app.kubernetes.io/part-of": "barrage"}}
	return service
}

// publicCertificate requests the certificate that clients see, for the hosts of the
// endpoints.
func (c *cluster) publicCertificate() []object {
	if c.f.Secrets.Certificates != spec.ByCertManager {
		return nil
	}
	hosts := []string{}
	for _, e := range c.region.Endpoints {
		_, host, _ := strings.Cut(e, "://")
		host, _, _ = strings.Cut(host, "/")
		host, _, _ = strings.Cut(host, ":")
		if !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return []object{made("cert-manager.io/v1", "Certificate", "edge-public-tls", object{
		"secretName": "edge-public-tls", "dnsNames": hosts, "issuerRef": object{"name": c.f.Secrets.PublicIssuer, "kind": "ClusterIssuer", "group": "cert-manager.io"},
	})}
}

// scaler is the autoscaler of the edges. It adds edges at once and removes them
// slowly, because every removed edge forces its clients to reconnect.
func (c *cluster) scaler() object {
	rules := func(window, percent, pods, period int32, choose autoscalingv2.ScalingPolicySelect) *autoscalingv2.HPAScalingRules {
		return &autoscalingv2.HPAScalingRules{StabilizationWindowSeconds: &window, SelectPolicy: &choose, Policies: []autoscalingv2.HPAScalingPolicy{
			{Type: autoscalingv2.PercentScalingPolicy, Value: percent, PeriodSeconds: period},
			{Type: autoscalingv2.PodsScalingPolicy, Value: pods, PeriodSeconds: period},
		}}
	}
	behaviour := &autoscalingv2.HorizontalPodAutoscalerBehavior{
		ScaleUp: rules(0, 100, 4, 30, autoscalingv2.MaxChangePolicySelect), ScaleDown: rules(300, 10, 5, 60, autoscalingv2.MinChangePolicySelect),
	}
	if c.f.Predictor.Mode == "publish" { // the lead has time for one start of pods, not for several doublings
		behaviour.ScaleUp = rules(0, 100, int32(c.c.Max), 15, autoscalingv2.MaxChangePolicySelect)
	}
	if c.f.Predictor.Mode != spec.Off && c.f.Predictor.Autoscaler == spec.KEDA {
		target := fmt.Sprint(c.f.Edge.PerPod)
		triggers := list{object{"type": "cpu", "metricType": "Utilization", "metadata": object{"value": "70"}}}
		if c.f.Predictor.Prometheus != "" {
			triggers = append(triggers, object{"type": "prometheus", "metadata": object{"serverAddress": c.f.Predictor.Prometheus, "query": c.connectionsQuery(), "threshold": target}})
		}
		triggers = append(triggers, object{"type": "external", "metadata": object{"scalerAddress": fmt.Sprintf("predictor.%s:%d", c.f.Namespace, spec.KEDAPort), "targetSize": target, "region": c.region.Name}})
		return made("keda.sh/v1alpha1", "ScaledObject", "edge", object{
			"scaleTargetRef": object{"name": "edge"}, "minReplicaCount": c.c.Min, "maxReplicaCount": c.c.Max, "triggers": triggers,
			"advanced": object{"horizontalPodAutoscalerConfig": object{"behavior": behaviour}},
		})
	}
	metrics := []autoscalingv2.MetricSpec{{Type: autoscalingv2.ResourceMetricSourceType, Resource: &autoscalingv2.ResourceMetricSource{
		Name: corev1.ResourceCPU, Target: autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType, AverageUtilization: new(int32(70))},
	}}}
	if c.f.Predictor.Mode != spec.Off {
		for _, name := range []string{"barrage_load", "barrage_predicted_load"} {
			metrics = append(metrics, autoscalingv2.MetricSpec{Type: autoscalingv2.ExternalMetricSourceType, External: &autoscalingv2.ExternalMetricSource{
				Metric: autoscalingv2.MetricIdentifier{Name: name, Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"region": c.region.Name}}},
				Target: autoscalingv2.MetricTarget{Type: autoscalingv2.AverageValueMetricType, AverageValue: resource.NewQuantity(int64(c.f.Edge.PerPod), resource.DecimalSI)},
			}})
		}
	}
	return made("autoscaling/v2", "HorizontalPodAutoscaler", "edge", autoscalingv2.HorizontalPodAutoscalerSpec{
		ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "edge"},
		MinReplicas:    new(int32(c.c.Min)), MaxReplicas: int32(c.c.Max), Metrics: metrics, Behavior: behaviour,
	})
}
