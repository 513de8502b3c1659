package render

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// A listener is a port of a process.
type listener struct {
	key         string // its key in the process's configuration
	name        string // the port's name in Kubernetes
	servicePort int    // the port of the Service
	port        int    // the port of the pod
	protocol    corev1.Protocol
}

type listeners []listener

// listeners returns those that are switched on, with their ports.
func (p *process) listeners(possible ...listener) (on listeners) {
	for _, l := range possible {
		l.port = p.port(l.key)
		l.protocol = cmp.Or(l.protocol, corev1.ProtocolTCP)
		if l.port > 0 {
			on = append(on, l)
		}
	}
	return on
}

func (all listeners) servicePorts() (list []corev1.ServicePort) {
	for _, l := range all {
		list = append(list, corev1.ServicePort{Name: l.name, Port: int32(l.servicePort), TargetPort: intstr.FromString(l.name), Protocol: l.protocol})
	}
	return list
}

func (all listeners) containerPorts() (list []corev1.ContainerPort) {
	for _, l := range all {
		port := corev1.ContainerPort{Name: l.name, ContainerPort: int32(l.port)}
		if l.protocol != corev1.ProtocolTCP {
			port.Protocol = l.protocol
		}
		list = append(list, port)
	}
	return append(list, corev1.ContainerPort{Name: "ops", ContainerPort: spec.OpsPort})
}

func (all listeners) policyPorts() (list []networkingv1.NetworkPolicyPort) {
	for _, l := range all {
		list = append(list, ports(l.protocol, l.port)...)
	}
	return list
}

// service is a Service of a part, with the user's settings. By default it selects all of the part's
// pods, and keeps the addresses of callers from outside.
func (c *cluster) service(part, name string, settings spec.Service, s corev1.ServiceSpec) object {
	s.Type = corev1.ServiceType(cmp.Or(settings.Type, spec.ClusterIP))
	if s.Type == spec.ClusterIP {
		s.ExternalTrafficPolicy = ""
	} else {
		s.ExternalTrafficPolicy = cmp.Or(corev1.ServiceExternalTrafficPolicy(settings.ExternalTrafficPolicy), s.ExternalTrafficPolicy, corev1.ServiceExternalTrafficPolicyLocal)
	}

	if s.Selector == nil {
		s.Selector = labelled(part)
	}

	if s.Type == spec.LoadBalancer {
		s.LoadBalancerIP = settings.IP //nolint:staticcheck // deprecated, but only vendors' annotations replace it
		s.LoadBalancerSourceRanges = settings.Sources
		if settings.Class != "" {
			s.LoadBalancerClass = &settings.Class
		}
	}
	if settings.IPFamilyPolicy != "" {
		s.IPFamilyPolicy = new(corev1.IPFamilyPolicy(settings.IPFamilyPolicy))
	}
	c.setAppProtocols(name, s.Ports, settings.AppProtocol)

	labels := map[string]string{"app.kubernetes.io/name": part, "app.kubernetes.io/part-of": "barrage"}
	maps.Copy(labels, settings.Labels)
	o := newObject("v1", "Service", name, s)
	o["metadata"] = plain(object{"name": name, "annotations": settings.Annotations, "labels": labels})
	return o
}

func (c *cluster) setAppProtocols(service string, ports []corev1.ServicePort, byPort map[string]string) {
	var names []string
	for _, p := range ports {
		names = append(names, p.Name)
	}

	for _, name := range slices.Sorted(maps.Keys(byPort)) {
		if i := slices.Index(names, name); i >= 0 {
			ports[i].AppProtocol = new(byPort[name])
		} else {
			c.mistake = c.fleet.Errorf("services."+service+".app_protocol", "there is no port %q: use %s", name, strings.Join(names, " or "))
		}
	}
}

// nodeService is how other clusters reach one core node. Every machine forwards to the pod, so the
// load balancer need not notice when it moves.
func (c *cluster) nodeService(n spec.Node) object {
	settings := c.fleet.Service(c.spec, "core", n.Name)
	host, number := spec.HostPort(n.Address)
	for key, value := range settings.Annotations {
		settings.Annotations[key] = strings.ReplaceAll(value, "{host}", host)
	}

	// The sources are restricted if the user asks for it, or if the networks of all clusters are known.
	all := c.fleet.Clusters()
	allHavePeers := !slices.ContainsFunc(all, func(o *spec.Cluster) bool { return len(o.Peers) == 0 })
	if settings.Sources != nil || allHavePeers {
		for _, o := range all {
			settings.Sources = slices.Concat(settings.Sources, o.Peers)
		}
		settings.Sources = slices.Compact(slices.Sorted(slices.Values(settings.Sources)))
	}

	port := corev1.ServicePort{Name: "tls-core", Port: int32(number), TargetPort: intstr.FromString("core"), Protocol: corev1.ProtocolTCP}
	if settings.Type == spec.NodePort {
		port.NodePort = port.Port
	}
	return c.service("core", n.Name, settings, corev1.ServiceSpec{
		Selector: map[string]string{"statefulset.kubernetes.io/pod-name": n.Name}, Ports: []corev1.ServicePort{port},
		ExternalTrafficPolicy:    corev1.ServiceExternalTrafficPolicyCluster,
		PublishNotReadyAddresses: true, // nodes must find each other to become ready
	})
}
