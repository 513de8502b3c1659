package render

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// This file renders what the fleet needs in an Istio mesh, with sidecars or in ambient mode.
// A "direct" port is one that callers reach without the mesh's TLS, such as the clients' ports.

// tunnelPort carries all traffic between the pods of an ambient mesh, and from them to sidecars.
const tunnelPort = 15008

// probeSources are the addresses that the kubelet's probes have in an ambient mesh.
var probeSources = []string{"169.254.7.127/32", "fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128"}

// joinMesh returns the metadata that puts a part's pods into the mesh, and records its direct ports.
// Ambient mode is chosen by pod, because a label on the namespace would move all running pods at once.
func (c *cluster) joinMesh(part string, direct []int) object {
	c.directPorts[part] = direct
	switch {
	case c.fleet.Options.Sidecars():
		return object{"labels": object{"sidecar.istio.io/inject": "true"}, "annotations": object{
			"traffic.sidecar.istio.io/excludeInboundPorts": strings.Join(portTexts(direct), ","),

			"sidecar.istio.io/nativeSidecar": "true", // the proxy ends after the process, which needs it to drain
			// By default, Istio's injector moves probes and metrics to a port of the proxy, which no policy opens.
			"sidecar.istio.io/rewriteAppHTTPProbers": "false",
			"prometheus.istio.io/merge-metrics":      "false",
		}}
	case c.fleet.Options.Ambient():
		mode := "ambient"
		if part == "core" { // an upgrade of ztunnel would close Raft's connections
			mode = "none"
		}
		return object{"labels": object{"sidecar.istio.io/inject": "false", "istio.io/dataplane-mode": mode}}
	}
	return nil
}

// istio has the objects that a mesh needs for the parts that have joined it. Both modes have the same
// ones, so that old and new pods work while the mode changes. docs/reference/kubernetes.md gives the reasons.
func (c *cluster) istio() component {
	p := component{name: "istio", after: []string{"base"}, objects: c.otherNodes()}
	for _, part := range slices.Sorted(maps.Keys(c.directPorts)) {
		p.objects = append(p.objects, tunnelPolicy(part))
		if part != "core" { // core's two policies are in the static base manifests
			p.objects = append(p.objects, c.authenticate(part), c.authorize(part))
		}
	}

	for _, service := range c.directServices() {
		p.objects = append(p.objects, newObject("networking.istio.io/v1", "DestinationRule", service, object{
			"host": service, "trafficPolicy": object{"tls": object{"mode": "DISABLE"}},
		}))
	}
	return p
}

// directServices returns the Services of direct ports. Their callers' proxies must not use the mesh's TLS.
func (c *cluster) directServices() []string {
	services := []string{"edge", "edge-ops"}
	if !c.apiInMesh() {
		services = append(services, "edge-api")
	}
	if c.fleet.Federation.Replicas > 0 && !c.consoleInMesh() {
		services = append(services, "federation")
	}
	if c.fleet.Predictor.Mode != spec.Off && c.fleet.Federation.Replicas > 0 {
		services = append(services, eventsService, forecastService)
	}
	return services
}

// consoleInMesh reports whether the console's callers can use the mesh's TLS. A load balancer cannot.
func (c *cluster) consoleInMesh() bool {
	return c.fleet.Service(c.spec, "federation").Type == spec.ClusterIP
}

// authenticate requires the mesh's TLS on all but the direct ports of a part.
func (c *cluster) authenticate(part string) object {
	mode := "DISABLE"
	if c.fleet.Options.Ambient() { // the tunnel always has TLS
		mode = "PERMISSIVE"
	}

	byPort := object{}
	for _, port := range portTexts(c.directPorts[part]) {
		byPort[port] = object{"mode": mode}
	}
	return newObject("security.istio.io/v1", "PeerAuthentication", part, object{
		"selector": object{"matchLabels": labelled(part)}, "mtls": object{"mode": "STRICT"}, "portLevelMtls": byPort,
	})
}

// authorize opens a part's ports. On those of the APIs, tokens decide what a caller may do.
func (c *cluster) authorize(part string) object {
	to := func(ports ...int) object {
		return object{"to": list{object{"operation": object{"ports": portTexts(ports)}}}}
	}

	rules := list{to(c.directPorts[part]...)}
	switch api := c.edgeProcess().port("listen.api"); {
	case part == "federation" && c.consoleInMesh():
		rules = append(rules, to(c.federationProcess().port("listen")))
	case part == "edge" && api > 0 && c.apiInMesh():
		rules = append(rules, to(api))
	case part == "predictor" && c.spec.Autoscaler == spec.KEDA:
		keda := to(c.predictorProcess().port("keda.listen"))
		keda["from"] = list{object{"source": object{"principals": list{"*/sa/keda-operator"}}}}
		rules = append(rules, keda)
	}

	return newObject("security.istio.io/v1", "AuthorizationPolicy", part, object{
		"selector": object{"matchLabels": labelled(part)}, "action": "ALLOW", "rules": rules,
	})
}

// tunnelPolicy opens the tunnel port to everyone who may call any private port, because a NetworkPolicy
// cannot tell which port the traffic inside the tunnel is for.
func tunnelPolicy(part string) object {
	tunnel := ports(corev1.ProtocolTCP, tunnelPort)
	from := []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app.kubernetes.io/part-of": "barrage"}}}}
	for _, label := range []string{"api", "ingress", "metrics", "operators"} {
		from = append(from, namespacesWith("barrage.im/"+label, "true")...)
	}

	s := egress(part, []networkingv1.NetworkPolicyEgressRule{{Ports: tunnel}})
	s.PolicyTypes = append(s.PolicyTypes, networkingv1.PolicyTypeIngress)
	s.Ingress = []networkingv1.NetworkPolicyIngressRule{{From: from, Ports: tunnel}, {From: networks(probeSources), Ports: ports(corev1.ProtocolTCP, spec.OpsPort)}}
	return newObject("networking.k8s.io/v1", "NetworkPolicy", part+"-mesh", s)
}

func portTexts(ports []int) (texts []string) {
	for _, port := range ports {
		texts = append(texts, strconv.Itoa(port))
	}
	return texts
}

// otherNodes describes the core nodes behind load balancers and in other clusters as services outside the mesh.
// There is one entry for each port of nodes with names, and one for each port of
// nodes with IP addresses.
func (c *cluster) otherNodes() (entries []object) {
	names, addresses := map[string][]string{}, map[string][]string{}
	for _, n := range c.fleet.Nodes() {
		if n.Cluster == c.spec.Name && !n.Balanced {
			continue
		}

		if a, err := netip.ParseAddrPort(n.Address); err == nil {
			port := strconv.Itoa(int(a.Port()))
			addresses[port] = append(addresses[port], a.Addr().String())
			continue
		}

		host, port, _ := strings.CutLast(n.Address, ":") // spec.Parse has checked the address
		names[port] = append(names[port], host)
	}

	entry := func(name, port string, fields object) object {
		number, _ := strconv.Atoi(port)
		fields["location"] = "MESH_EXTERNAL"
		fields["ports"] = list{object{"name": "tls-core", "number": number, "protocol": "TLS"}}
		fields["exportTo"] = list{"."}
		return newObject("networking.istio.io/v1", "ServiceEntry", name+"-"+port, fields)
	}

	for _, port := range slices.Sorted(maps.Keys(names)) {
		entries = append(entries, entry("other-cores", port, object{"hosts": names[port], "resolution": "DNS"}))
	}
	for _, port := range slices.Sorted(maps.Keys(addresses)) {
		entries = append(entries, entry("other-core-addresses", port, object{
			"hosts": list{"core-addresses." + c.fleet.Namespace + ".invalid"}, "addresses": addresses[port], "resolution": "NONE",
		}))
	}
	return entries
}
