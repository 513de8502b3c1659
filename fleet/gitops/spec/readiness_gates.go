package spec

import (
	"slices"
	"time"
)

// GatedTimeout is the flux.timeout for edges with readiness gates. They are replaced in up to four
// rounds, and AWS can take five minutes to register a pod.
const GatedTimeout = 20 * time.Minute

// ReadinessGates returns the labels of a cluster's namespace with which a new pod is not ready until
// its load balancers send it traffic. Only balancers that address pods directly need them.
func (f *Fleet) ReadinessGates(c *Cluster) (labels []string) {
	for _, names := range f.services(c) {
		s := f.Service(c, names...)
		switch target := s.Annotations["service.beta.kubernetes.io/aws-load-balancer-nlb-target-type"]; {
		case s.Type != LoadBalancer || target == "instance":
			// No load balancer addresses the pods directly.
		case s.Class == "eks.amazonaws.com/nlb": // Auto Mode
			labels = append(labels, "eks.amazonaws.com/pod-readiness-gate-inject")
		case target == "ip":
			labels = append(labels, "elbv2.k8s.aws/pod-readiness-gate-inject")
		}
	}
	return labels
}

func (c *checker) readinessGates() {
	gated := slices.ContainsFunc(c.f.Clusters(), func(cl *Cluster) bool { return c.f.ReadinessGates(cl) != nil })
	if gated && c.f.Flux.Timeout < GatedTimeout {
		c.warn("flux.timeout", "new edges wait until AWS's load balancer has registered them, so a healthy rollout may time out: use %.0fm or more", GatedTimeout.Minutes())
	}
}
