package check

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/url"
	"slices"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/protocol/transport"
)

// A target is an address from the fleet file, and the Service that it should lead to.
type target struct {
	address, host, service string
	dial                   func(ctx context.Context, address string) error
	private                bool // perhaps only the clusters can reach it, so a failure from this machine proves nothing
}

// addresses checks that load balancers have addresses, and that the endpoints and the core nodes can be reached.
func (c *cluster) addresses(ctx context.Context) error {
	services, err := c.observed.Services(ctx)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		if problem := services[name].Problem; problem != "" {
			c.add(Problem, problem, "check that the cluster has a load balancer controller, and the class and annotations under services")
		}
	}

	if c.options.SkipEndpoints {
		c.add(Unknown, "endpoints and core addresses were not tried", "run without --skip-endpoints on a machine that can reach them")
		return nil
	}

	// Even after an error, try the targets that were found. Services with a problem have been reported above.
	targets, err := c.targets(ctx)
	for _, t := range targets {
		if s, exists := services[t.service]; s.Problem == "" {
			c.try(ctx, t, s, exists)
		}
	}

	// c.Core lists the nodes' external addresses. Other clusters reach a node without one by its pod's DNS name.
	if localNodes := len(c.nodes()); len(c.Core) < localNodes && len(c.fleet.Nodes()) > localNodes {
		c.add(Unknown, "only pods can try the core nodes' names below "+c.Domain, "make sure that pods of the other clusters can resolve and reach them")
	}
	return err
}

// targets returns the region's endpoints, and the external addresses of the cluster's core nodes.
func (c *cluster) targets(ctx context.Context) (list []target, err error) {
	for _, endpoint := range c.region.Endpoints {
		u, err := url.Parse(endpoint)
		if err != nil {
			return nil, err
		}
		t := target{address: endpoint, host: u.Hostname(), service: "edge", dial: observe.Probe}
		if transport.OverUDP(endpoint) {
			t.service = "edge-quic"
		}
		list = append(list, t)
	}

	sets, err := c.list(ctx, "/apis/apps/v1/namespaces/"+c.fleet.Namespace+"/statefulsets")
	if err != nil {
		return list, err
	}

	nodes := c.nodes()
	ready := 0
	for _, set := range sets {
		if name := set.GetName(); name == "core-"+c.Name || name == "learner-"+c.Name {
			ready += readyPods(set)
		}
	}

	// If all nodes are ready, an address that this machine cannot reach may just be private.
	for _, n := range nodes[:min(len(c.Core), len(nodes))] {
		host, _, _ := net.SplitHostPort(n.Address) // spec.Parse has checked it
		list = append(list, target{address: n.Address, host: host, service: n.Name, dial: accepts, private: ready >= len(nodes)})
	}
	return list, nil
}

// try resolves a target, and dials it if its Service exists.
func (c *cluster) try(ctx context.Context, t target, s observe.Service, exists bool) {
	ctx, cancel := context.WithTimeout(ctx, observe.Timeout)
	defer cancel()

	_, err := c.options.Lookup(ctx, t.host)
	if err == nil && exists {
		err = t.dial(ctx, t.address)
	}

	remedy := "point " + t.host + " at " + cmp.Or(s.Address, "the Service "+t.service)
	switch {
	case !exists && err != nil:
		c.add(Note, t.host+" does not resolve yet", remedy+" once that has an address")
	case !exists:
		c.add(Note, t.host+" resolves, but the Service "+t.service+" does not exist yet", "check again after the start")
	case err == nil:
		c.add(OK, t.address+" answers", "")
	case t.private:
		c.add(Unknown, "the core nodes are ready, but this machine cannot reach "+t.address+": "+err.Error(), "ignore this if only the clusters may reach it; otherwise "+remedy)
	default:
		c.add(Problem, err.Error(), remedy+", and check its pods and firewall; if this machine may not reach it, use --skip-endpoints")
	}
}

// accepts opens a TCP connection. A core node says nothing more without a certificate.
func accepts(ctx context.Context, address string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}
