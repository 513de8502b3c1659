package change

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// exposure ranks how widely a Service can be reached, from 0 (it does not exist) to 3 (a load balancer).
func (f *folder) exposure(service string) int {
	o := f.objects["Service/"+service]
	if o == nil {
		return 0
	}

	serviceType := cmp.Or(text(o, "spec", "type"), spec.ClusterIP)
	return 1 + slices.Index([]string{spec.ClusterIP, spec.NodePort, spec.LoadBalancer}, serviceType)
}

// otherClass reports whether a load balancer changes its class, which Kubernetes refuses.
func otherClass(oldService, newService object) bool {
	oldSpec, newSpec := oldService["spec"], newService["spec"]
	staysLoadBalancer := at(oldSpec, "type") == spec.LoadBalancer && at(newSpec, "type") == spec.LoadBalancer
	return staysLoadBalancer && text(oldSpec, "loadBalancerClass") != text(newSpec, "loadBalancerClass")
}

// checkNodeServices refuses changes that would remove or break the Service through which a core node is reached.
func (all *Refusals) checkNodeServices(have, want Layout) {
	const remedy = "keep its Service, and change only those of new nodes, under their names in services; or " + addAgain
	for _, n := range have.nodes() {
		oldFolder, newFolder := have[n.Cluster], want[n.Cluster]
		id := "Service/" + n.Name

		switch {
		case want.node(n.Name).Address != n.Address:
			// The node leaves, or gets a new address, which checkAddresses handles.
		case newFolder.exposure(n.Name) < oldFolder.exposure(n.Name):
			all.addf("services", remedy, "%s would lose the %s behind its address %s, which can cost core its majority", n.Name, text(oldFolder.objects[id], "spec", "type"), n.Address)
		case otherClass(oldFolder.objects[id], newFolder.objects[id]):
			all.addf("services", remedy, "Kubernetes refuses another class for the load balancer of %s, and the node cannot do without it", n.Name)
		}
	}
}

// Readdressed returns the clusters with a core node that is reached through a Service of its own in other, but not in l.
func (l Layout) Readdressed(other Layout) (clusters []string) {
	for _, n := range l.nodes() {
		if next := other.node(n.Name); next.Balanced && next.Address != n.Address && !slices.Contains(clusters, n.Cluster) {
			clusters = append(clusters, n.Cluster)
		}
	}
	return clusters
}

// firstServices warns of running nodes that get Services of their own.
func firstServices(have, want Layout) []string {
	nodes := slices.DeleteFunc(have.nodes(), func(n spec.Node) bool {
		return !want.has(n.Name) || have[n.Cluster].exposure(n.Name) > 0 || want[n.Cluster].exposure(n.Name) == 0
	})
	if len(nodes) == 0 {
		return nil
	}
	if len(have.Readdressed(want)) > 0 {
		return []string{fmt.Sprintf("once %s are ready with their new Services and load balancers, this rollout cannot be rolled back; "+
			"take a backup first, and change nothing else in it", names(nodes))}
	}
	return []string{fmt.Sprintf("a rollback, also an automatic one, deletes the new Services and load balancers of %s; "+
		"once the nodes use them, that can cost core its majority, so take a backup first and change nothing else in this rollout", names(nodes))}
}

// losses returns what the clients of a cluster can no longer reach. The folders may be nil.
func losses(cluster string, oldFolder, newFolder *folder) (list []string) {
	if oldFolder == nil || newFolder == nil {
		return nil
	}

	services := []struct{ name, serves string }{
		{"edge", "the edges"},
		{"edge-quic", "QUIC and WebTransport"},
		{"edge-api", "the server API"},
		{"federation", "discovery, the admin API and the console"},
	}
	for _, s := range services {
		switch exposure := newFolder.exposure(s.name); {
		case exposure >= oldFolder.exposure(s.name):
			// The Service can be reached at least as widely as before.
		case exposure == 0:
			list = append(list, fmt.Sprintf("they lose %s in %s", s.serves, cluster))
		default:
			list = append(list, fmt.Sprintf("those outside %s lose %s, until you route them to the Service %s yourself", cluster, s.serves, s.name))
		}
	}
	return list
}
