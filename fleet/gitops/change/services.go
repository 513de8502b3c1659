package change

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// reach ranks a Service by the ways in which it can be called; 0: there is none.
func (f *folder) reach(service string) int {
	o := f.objects["Service/"+service]
	if o == nil {
		return 0
	}
	return 1 + slices.Index([]string{spec.ClusterIP, spec.NodePort, spec.LoadBalancer}, cmp.Or(text(o, "spec", "type"), spec.ClusterIP))
}

// otherClass reports whether a load balancer changes its class, which Kubernetes refuses.
func otherClass(was, is object) bool {
	a, b := was["spec"], is["spec"]
	return at(a, "type") == spec.LoadBalancer && at(b, "type") == spec.LoadBalancer && text(a, "loadBalancerClass") != text(b, "loadBalancerClass")
}

// nodeServices refuses to take from a core node the Service behind its address.
func (all *Refusals) nodeServices(have, want Layout) {
	const remedy = "keep its Service, and change only those of new nodes, under their names in services; or " + addAgain
	for _, n := range have.nodes() {
		switch was, is, id := have[n.Cluster], want[n.Cluster], "Service/"+n.Name; {
		case want.node(n.Name).Address != n.Address: // it leaves, or addresses decides
		case is.reach(n.Name) < was.reach(n.Name):
			all.addf("services", remedy, "%s would lose the %s behind its address %s, which can cost core its majority", n.Name, text(was.objects[id], "spec", "type"), n.Address)
		case otherClass(was.objects[id], is.objects[id]):
			all.addf("services", remedy, "Kubernetes refuses another class for the load balancer of %s, and the node cannot do without it", n.Name)
		}
	}
}

// firstServices warns of running nodes that get Services of their own.
func firstServices(have, want Layout) []string {
	nodes := slices.DeleteFunc(have.nodes(), func(n spec.Node) bool {
		return !want.has(n.Name) || have[n.Cluster].reach(n.Name) > 0 || want[n.Cluster].reach(n.Name) == 0
	})
	if len(nodes) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("a rollback, also an automatic one, deletes the new Services and load balancers of %s; "+
		"once the nodes use them, that can cost core its majority, so take a backup first and change nothing else in this rollout", names(nodes))}
}

// losses returns what the clients of a cluster can no longer reach. was may be nil.
func losses(cluster string, was, is *folder) (list []string) {
	if was == nil || is == nil {
		return nil
	}
	for _, s := range []struct{ name, serves string }{
		{"edge", "the edges"}, {"edge-quic", "QUIC and WebTransport"}, {"edge-api", "the server API"}, {"federation", "discovery, the admin API and the console"},
	} {
		switch reach := is.reach(s.name); {
		case reach >= was.reach(s.name):
		case reach == 0:
			list = append(list, fmt.Sprintf("they lose %s in %s", s.serves, cluster))
		default:
			list = append(list, fmt.Sprintf("those outside %s lose %s, until you route them to the Service %s yourself", cluster, s.serves, s.name))
		}
	}
	return list
}
