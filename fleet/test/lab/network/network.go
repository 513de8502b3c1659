//go:build linux

// Package network builds the lab's network out of namespaces, one router per
// region and one machine per node, and takes parts of it away again. The
// machine's own network is not touched.
//
//	   registry, Git server, people: 10.200.0.1
//	             barrage-wan
//	       eu │      us │      ap │           a cable per region
//	    router ═══ router ═══ router          between them: package wan
//	   │      │
//	node     node
package network

import (
	"errors"
	"fmt"
	"strings"

	"github.com/barrage-im/barrage/fleet/test/lab/netns"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// prefix begins the names of all our namespaces.
const prefix = "barrage-"

// uplink is the router's side of its cable to the world.
const uplink = "up0"

// routing makes a namespace forward packets, whichever interface they arrive on.
var routing = map[string]string{
	"net.ipv4.ip_forward":                  "1",
	"net.ipv4.conf.all.rp_filter":          "0",
	"net.ipv4.conf.default.rp_filter":      "0",
	"net.ipv4.conf.all.send_redirects":     "0",
	"net.ipv4.conf.default.send_redirects": "0",
}

// Up creates the outside network and the routers, unless they exist.
func Up(lab plan.Lab) error {
	if err := world(); err != nil {
		return err
	}
	for _, region := range lab.Regions {
		if err := router(region); err != nil {
			return fmt.Errorf("network of region %s: %w", region.Name, err)
		}
	}
	return nil
}

func world() error {
	if netns.Exists(plan.World) {
		return nil
	}
	if err := netns.Add(plan.World); err != nil {
		return err
	}
	if err := netns.Sysctl(plan.World, routing); err != nil {
		return err
	}
	return netns.IP(plan.World,
		"link set lo up",
		"address add "+plan.WorldIP+"/32 dev lo",
	)
}

func router(region plan.Region) error {
	ns := region.Namespace()
	if netns.Exists(ns) {
		return nil
	}

	if err := netns.Add(ns); err != nil {
		return err
	}
	if err := netns.Sysctl(ns, routing); err != nil {
		return err
	}

	if err := netns.IP(plan.World,
		fmt.Sprintf("link add %s type veth peer name %s netns %s", region.Name, uplink, ns),
		fmt.Sprintf("link set %s up", region.Name),
		fmt.Sprintf("route add %s dev %s src %s", region.IP(), region.Name, plan.WorldIP),
		fmt.Sprintf("route add %s via %s src %s", region.Network(), region.IP(), plan.WorldIP),
		fmt.Sprintf("route add %s via %s src %s", region.Pods(), region.IP(), plan.WorldIP),
	); err != nil {
		return err
	}

	lines := []string{
		"link set lo up",
		"link add br0 type bridge",
		"link set br0 up",
		fmt.Sprintf("address add %s/24 dev br0", region.IP()),
		fmt.Sprintf("link set %s up", uplink),
		fmt.Sprintf("route add %s dev %s src %s", plan.WorldIP, uplink, region.IP()),
		fmt.Sprintf("route add default via %s src %s", plan.WorldIP, region.IP()),
	}
	for _, ip := range region.Balancers() {
		lines = append(lines, "address add "+ip+"/32 dev lo")
	}
	if err := netns.IP(ns, lines...); err != nil {
		return err
	}

	// Pods leave their region with the router's address, as through a NAT gateway.
	return netns.NFT(ns, fmt.Sprintf(`table ip gateway {
	chain leave {
		type nat hook postrouting priority srcnat;
		ip saddr %s oifname != br0 snat to %s
	}
}
`, region.Pods(), region.IP()))
}

// Plug makes a node's namespace and its cable to the router.
func Plug(node plan.Node) error {
	ns := node.Namespace()
	region := node.Region
	if netns.Exists(ns) {
		return nil
	}

	if err := netns.Add(ns); err != nil {
		return err
	}
	if err := netns.Sysctl(ns, routing); err != nil {
		return err
	}
	// Pods of one node talk over its bridge, where NetworkPolicies must apply too.
	if err := netns.Sysctl(ns, map[string]string{"net.bridge.bridge-nf-call-iptables": "1"}); err != nil {
		return err
	}

	if err := netns.IP(region.Namespace(),
		fmt.Sprintf("link add %s type veth peer name eth0 netns %s", port(node), ns),
		fmt.Sprintf("link set %s master br0 up", port(node)),
		fmt.Sprintf("route replace %s via %s", node.Pods(), node.IP()),
	); err != nil {
		return err
	}
	return netns.IP(ns,
		"link set lo up",
		fmt.Sprintf("address add %s/24 dev eth0", node.IP()),
		"link set eth0 up",
		fmt.Sprintf("route add default via %s", region.IP()),
	)
}

// Silence disconnects a node's cable, so that not even a TCP reset gets out.
func Silence(node plan.Node) error {
	if !netns.Exists(node.Namespace()) || !netns.Exists(node.Region.Namespace()) {
		return nil
	}
	return netns.IP(node.Region.Namespace(), "link set "+port(node)+" down")
}

// Unplug removes what Plug made.
func Unplug(node plan.Node) error {
	if !netns.Exists(node.Namespace()) {
		// A crash may have left the name without a namespace behind it.
		return netns.Delete(node.Namespace())
	}
	// The namespace outlives its name while a process is in it, and so would
	// the cable.
	err := netns.IP(node.Namespace(), "link delete eth0")
	return errors.Join(err, netns.Delete(node.Namespace()))
}

// Uplink connects a region to the outside network, or disconnects it.
func Uplink(region plan.Region, up bool) error {
	if !up {
		return netns.IP(region.Namespace(), "link set "+uplink+" down")
	}
	// The kernel removed the routes when the link went down.
	return netns.IP(region.Namespace(),
		"link set "+uplink+" up",
		fmt.Sprintf("route replace %s dev %s src %s", plan.WorldIP, uplink, region.IP()),
		fmt.Sprintf("route replace default via %s src %s", plan.WorldIP, region.IP()),
	)
}

// Down removes all namespaces of a lab, even those that are not in its plan.
func Down() error {
	names, err := netns.List(prefix)
	for _, name := range names {
		err = errors.Join(err, netns.Delete(name))
	}
	return err
}

// Left lists the namespaces of a lab that still exist.
func Left() ([]string, error) { return netns.List(prefix) }

// port is the router's side of a node's cable.
func port(node plan.Node) string { return "n" + strings.ReplaceAll(node.IP(), "10.200.", "") }
