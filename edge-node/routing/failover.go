package routing

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/transport"
)

// FailoverEndpoints lists the URLs that a client tries if this edge fails. It differs from
// OtherEndpoints in that the second URL of each scheme is in another region. Otherwise the
// clients of a silent region would wait for each of its edges in turn.
func (r *Router) FailoverEndpoints(udp bool) []string {
	o, urls := r.routes(), r.OtherEndpoints(udp)
	if len(o.others) == 0 {
		return urls
	}
	var ordered, schemes []string
	for _, url := range urls {
		if !slices.Contains(ordered, url) {
			ordered = append(ordered, url)
		}
		scheme, _, _ := strings.Cut(url, ":")
		if slices.Contains(schemes, scheme) || !slices.Contains(o.own, url) {
			continue
		}
		schemes = append(schemes, scheme)
		remote := slices.DeleteFunc(slices.Clone(o.others), func(u string) bool { return u == url || !strings.HasPrefix(u, scheme+":") })
		if len(remote) > 0 {
			ordered = append(ordered, remote[rand.N(len(remote))])
		}
	}
	return ordered[:min(len(ordered), maxHints)]
}

// StrandedEndpoints lists the URLs for the clients of an edge that core does not serve. It begins with one URL of
// each scheme in another region, because the other edges of this region may be cut off too. They would accept the
// clients, and send them back. A URL that this edge advertises too may lead back here, so it does not come first.
func (r *Router) StrandedEndpoints(udp bool) []string {
	o := r.routes()
	others := slices.DeleteFunc(slices.Clone(o.others), func(url string) bool { return slices.Contains(o.advertised, url) })
	var urls, schemes []string
	for _, i := range rand.Perm(len(others)) {
		scheme, _, _ := strings.Cut(others[i], ":")
		if !slices.Contains(schemes, scheme) && (udp || !transport.OverUDP(others[i])) {
			urls, schemes = append(urls, others[i]), append(schemes, scheme)
		}
	}
	for _, url := range r.OtherEndpoints(udp) {
		if len(urls) < maxHints && !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	return urls
}
