package spec

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/barrage-im/barrage/protocol/transport"
)

// balancers warns of settings with which clients probably do not get through to the edges.
func (c *checker) balancers() {
	f := c.f
	for i, r := range f.Regions {
		tcp := f.Service(&r.Clusters[0], "edge")
		udp := f.Service(&r.Clusters[0], "edge-quic")
		if host := r.hostOfBoth(); host != "" && udp.Type == LoadBalancer && (udp.IP == "" || udp.IP != tcp.IP) {
			c.warn(fmt.Sprintf("regions[%d].endpoints", i), "%s is used for TCP and UDP, which have separate load balancers: use another name for UDP, or give both services the same ip", host)
		}

		for k, e := range r.Endpoints {
			u, _ := url.Parse(e) // it has been checked
			want := map[string]string{"wss": "443", "https": "443", "quic": "443", "tcps": strconv.Itoa(TCPSPort)}[u.Scheme]
			otherPort := want != "" && u.Port() != "" && u.Port() != want
			if f.Edge.TLS && tcp.Type == LoadBalancer && otherPort {
				c.warn(fmt.Sprintf("regions[%d].endpoints[%d]", i, k), "the load balancer serves %s on port %s: use that port, unless you forward or patch it", u.Scheme, want)
			}
		}
	}

	// The load balancer and the edges must agree on the PROXY protocol.
	for _, cl := range f.Clusters() {
		annotations := f.Service(cl, "edge").Annotations
		edge := f.Process(cl, "edge")
		proxy, _ := edge.Config["proxy"].(map[string]any)
		edgeExpectsHeader := fmt.Sprint(proxy["protocol"]) == "true" || edge.Env["BARRAGE_PROXY_PROTOCOL"] != ""

		for _, key := range slices.Sorted(maps.Keys(annotations)) {
			balancerSendsHeader := strings.HasSuffix(key, "proxy-protocol") && !slices.Contains([]string{"", "false", "off", "none"}, annotations[key])
			if balancerSendsHeader && !edgeExpectsHeader {
				c.warn(cl.Key, "with %s, the edges refuse every connection: set proxy.protocol and proxy.trusted in their config", key)
			}
		}
	}
}

// hostOfBoth returns a host that is in endpoints of TCP and of UDP; empty if there is none.
func (r *Region) hostOfBoth() string {
	overUDP := map[string]bool{}
	for _, e := range r.Endpoints {
		if u, err := url.Parse(e); err == nil {
			if wasUDP, seen := overUDP[u.Hostname()]; seen && wasUDP != transport.OverUDP(e) {
				return u.Hostname()
			}
			overUDP[u.Hostname()] = transport.OverUDP(e)
		}
	}
	return ""
}
