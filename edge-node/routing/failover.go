package routing

import (
	"math/rand/v2"
	"slices"
	"strings"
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
