package render

import (
	"net/url"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// others returns the networks of the other clusters; nil if there are no other clusters.
// If one of them has no peers, the list is empty, which allows every peer. A block of all
// addresses would not do: a mesh of clusters such as Cilium's identifies pods by name,
// and no block matches them.
func (c *cluster) others() []networkingv1.NetworkPolicyPeer {
	var blocks []networkingv1.NetworkPolicyPeer
	for _, r := range c.f.Regions {
		for _, o := range r.Clusters {
			if o.Name == c.c.Name {
				continue
			}
			if len(o.Peers) == 0 {
				return []networkingv1.NetworkPolicyPeer{}
			}
			for _, p := range o.Peers {
				blocks = append(blocks, networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: p}})
			}
		}
	}
	return blocks
}

// ports is one port of a NetworkPolicy, or all ports if number is 0.
func ports(protocol corev1.Protocol, number int) []networkingv1.NetworkPolicyPort {
	p := networkingv1.NetworkPolicyPort{Protocol: &protocol}
	if number > 0 {
		p.Port = new(intstr.FromInt32(int32(number)))
	}
	return []networkingv1.NetworkPolicyPort{p}
}

// allow is a NetworkPolicy that lets a part's pods connect to others, and others connect
// to them.
func allow(part, what string, out networkingv1.NetworkPolicyEgressRule, in ...networkingv1.NetworkPolicyIngressRule) object {
	s := networkingv1.NetworkPolicySpec{
		PodSelector: metav1.LabelSelector{MatchLabels: labelled(part)},
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress},
		Egress:      []networkingv1.NetworkPolicyEgressRule{out}, Ingress: in,
	}
	if len(in) > 0 {
		s.PolicyTypes = []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress}
	}
	return made("networking.k8s.io/v1", "NetworkPolicy", part+"-"+what, s)
}

// reachOthers allows a part's pods to connect to core nodes in other clusters.
func (c *cluster) reachOthers(name string) []object {
	others := c.others()
	if others == nil {
		return nil
	}
	return []object{allow(name, "other-clusters", networkingv1.NetworkPolicyEgressRule{To: others, Ports: ports(corev1.ProtocolTCP, 0)})}
}

// reach allows a part's pods to connect to the port of a URL from the description. It
// allows every host, because a NetworkPolicy cannot contain DNS names. It is empty if
// there is no URL.
func reach(name, what, address string) []object {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return nil
	}
	port, err := strconv.Atoi(u.Port())
	if err != nil {
		port = map[string]int{"http": 80, "https": 443}[u.Scheme]
	}
	return []object{allow(name, what, networkingv1.NetworkPolicyEgressRule{Ports: ports(corev1.ProtocolTCP, port)})}
}
