package routing

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// FailoverEndpoints lists the URLs that a client tries if this edge fails. It differs from
// OtherEndpoints in that the second URL of each scheme is in another region. Otherwise the
// clients of a silent region would wait for each of its edges in turn.
// For example, in region eu, [ws://eu-1 ws://eu-2 ws://us] becomes [ws://eu-1 ws://us ws://eu-2].
func (r *Router) FailoverEndpoints(udp bool) []string {
	table := r.routes()
	urls := r.OtherEndpoints(udp)
	if len(table.others) == 0 {
		return urls
	}

	var ordered, schemes []string
	for _, url := range urls {
		if !slices.Contains(ordered, url) {
			ordered = append(ordered, url)
		}

		// Only the first local URL of each scheme is followed by a remote one.
		scheme, _, _ := strings.Cut(url, ":")
		if slices.Contains(schemes, scheme) || !slices.Contains(table.own, url) {
			continue
		}
		schemes = append(schemes, scheme)
		remote := slices.DeleteFunc(slices.Clone(table.others), func(u string) bool { return u == url || !strings.HasPrefix(u, scheme+":") })
		if len(remote) > 0 {
			ordered = append(ordered, remote[rand.N(len(remote))])
		}
	}
	return ordered[:min(len(ordered), maxHints)]
}

// EndpointsWhileDisconnected lists the URLs for the clients of an edge that core does not serve. It begins with one URL of
// each scheme in another region, because the other edges of this region may be disconnected from core too.
// A URL that this edge advertises too may lead back here, so it does not come first.
func (r *Router) EndpointsWhileDisconnected(udp bool) []string {
	table := r.routes()
	others := slices.DeleteFunc(slices.Clone(table.others), func(url string) bool { return slices.Contains(table.advertised, url) })

	var urls, schemes []string
	for _, i := range rand.Perm(len(others)) {
		scheme, _, _ := strings.Cut(others[i], ":")
		if !slices.Contains(schemes, scheme) && allowed(others[i], udp) {
			urls = append(urls, others[i])
			schemes = append(schemes, scheme)
		}
	}

	for _, url := range r.OtherEndpoints(udp) {
		if len(urls) < maxHints && !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	return urls
}
