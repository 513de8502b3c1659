package render

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// otherClusterPeers returns the networks of the other clusters; nil if there are no other clusters.
// If the fleet file lists no networks for one of them, the result is empty, which in a NetworkPolicy
// allows everyone. 0.0.0.0/0 would not have that effect: a cluster mesh such as Cilium's identifies
// pods by name, so no IP block matches them.
func (c *cluster) otherClusterPeers() []networkingv1.NetworkPolicyPeer {
	var blocks []networkingv1.NetworkPolicyPeer
	for _, r := range c.fleet.Regions {
		for _, o := range r.Clusters {
			if o.Name == c.spec.Name {
				continue
			}
			if len(o.Peers) == 0 {
				return []networkingv1.NetworkPolicyPeer{}
			}
			blocks = append(blocks, networks(o.Peers)...)
		}
	}
	return blocks
}

// allPorts stands for every port in a call of ports.
const allPorts = 0

// ports returns one port of a NetworkPolicy, or all ports if number is allPorts.
func ports(protocol corev1.Protocol, number int) []networkingv1.NetworkPolicyPort {
	p := networkingv1.NetworkPolicyPort{Protocol: &protocol}
	if number > 0 {
		p.Port = new(intstr.FromInt32(int32(number)))
	}
	return []networkingv1.NetworkPolicyPort{p}
}

func networks(cidrs []string) (peers []networkingv1.NetworkPolicyPeer) {
	for _, cidr := range cidrs {
		peers = append(peers, networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: cidr}})
	}
	return peers
}

func namespacesWith(label, value string) []networkingv1.NetworkPolicyPeer {
	return []networkingv1.NetworkPolicyPeer{{NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{label: value}}}}
}

// callers returns who may connect to the pods of a Service that is private by default: the namespaces
// with the label, and the networks in s.Sources. nil allows everyone. That is the result for a load
// balancer, which may hide the callers' addresses and therefore checks the sources itself.
func callers(s spec.Service, label string) []networkingv1.NetworkPolicyPeer {
	if s.Type == spec.LoadBalancer || s.Type == spec.NodePort && len(s.Sources) == 0 {
		return nil
	}
	return append(namespacesWith(label, "true"), networks(s.Sources)...)
}

// admit sets who may connect to a part's pods, in the policy of its base.
func admit(part string, in ...networkingv1.NetworkPolicyIngressRule) patch {
	return patch{"NetworkPolicy", part, newObject("networking.k8s.io/v1", "NetworkPolicy", part, networkingv1.NetworkPolicySpec{Ingress: in})}
}

// allow is a NetworkPolicy that lets a part's pods connect to others.
func allow(part, what string, out ...networkingv1.NetworkPolicyEgressRule) object {
	return newObject("networking.k8s.io/v1", "NetworkPolicy", part+"-"+what, egress(part, out))
}

func egress(part string, out []networkingv1.NetworkPolicyEgressRule) networkingv1.NetworkPolicySpec {
	return networkingv1.NetworkPolicySpec{
		PodSelector: metav1.LabelSelector{MatchLabels: labelled(part)}, PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress}, Egress: out,
	}
}

// toNodes allows connections to the core nodes in other clusters, and to those behind load
// balancers. A balancer's address is not among the peers, and may change.
func (c *cluster) toNodes() (out []networkingv1.NetworkPolicyEgressRule) {
	var balancerPorts []int
	for _, n := range c.fleet.Nodes() {
		if _, port := spec.HostPort(n.Address); n.Balanced {
			balancerPorts = append(balancerPorts, port)
		} else if n.Cluster != c.spec.Name {
			// All nodes without a load balancer have the same port, so one rule covers them.
			out = []networkingv1.NetworkPolicyEgressRule{{To: c.otherClusterPeers(), Ports: ports(corev1.ProtocolTCP, port)}}
		}
	}

	slices.Sort(balancerPorts)
	for _, port := range slices.Compact(balancerPorts) {
		out = append(out, networkingv1.NetworkPolicyEgressRule{Ports: ports(corev1.ProtocolTCP, port)})
	}
	return out
}

// reachOthers allows a part's pods to connect to core nodes in other clusters.
func (c *cluster) reachOthers(part string) []object {
	if out := c.toNodes(); out != nil {
		return []object{allow(part, "other-clusters", out...)}
	}
	return nil
}

// corePolicy connects the cluster's core nodes with other clusters, in both directions.
func (c *cluster) corePolicy() []object {
	s := egress("core", c.toNodes())
	if s.Egress == nil {
		return nil
	}

	in := networkingv1.NetworkPolicyIngressRule{Ports: ports(corev1.ProtocolTCP, spec.CorePort)}
	exposed := slices.ContainsFunc(c.nodes(), func(n spec.Node) bool {
		return n.Balanced && c.fleet.Service(c.spec, "core", n.Name).Type != spec.ClusterIP
	})
	// Behind an exposed Service, pods do not see the callers' addresses, so these cannot be restricted.
	if !exposed {
		in.From = c.otherClusterPeers()
	}

	s.PolicyTypes = []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress}
	s.Ingress = []networkingv1.NetworkPolicyIngressRule{in}
	return []object{newObject("networking.k8s.io/v1", "NetworkPolicy", "core-other-clusters", s)}
}

// toAddress allows connections to the port of a URL or of host:port, on every host, because a
// NetworkPolicy cannot contain DNS names. A policy sees the port behind a Service, which is not
// known here. So if the host can be a Service, all TCP ports of its namespace are allowed too.
func toAddress(address, namespace string) []networkingv1.NetworkPolicyEgressRule {
	if !strings.Contains(address, "://") {
		address = "https://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return nil
	}

	port, _ := strconv.Atoi(u.Port())
	defaultPort := 443
	if u.Scheme == "http" {
		defaultPort = 80
	}
	out := []networkingv1.NetworkPolicyEgressRule{{Ports: ports(corev1.ProtocolTCP, cmp.Or(port, defaultPort))}}

	// The host of a Service is NAME, NAME.NAMESPACE, or begins with NAME.NAMESPACE.svc.
	labels := strings.Split(u.Hostname(), ".")
	if _, err := netip.ParseAddr(u.Hostname()); err == nil || len(labels) > 2 && labels[2] != "svc" {
		return out
	}
	if len(labels) > 1 {
		namespace = labels[1]
	}
	return append(out, networkingv1.NetworkPolicyEgressRule{To: namespacesWith(corev1.LabelMetadataName, namespace), Ports: ports(corev1.ProtocolTCP, allPorts)})
}
