package routing

import (
	"slices"

	"github.com/barrage-im/barrage/protocol/transport"
)

// Targets maps the name of a transport to the edges that its clients can be sent to. Each edge is a list of URLs.
// Server-Sent Events have no targets, because their readers cannot move without a break.
type Targets map[string][][]string

// Targets returns the URLs of some edges of this region. Each list ends with this edge's own
// URLs: a client that cannot reach its target then comes back, instead of trying other regions.
func (r *Router) Targets(incarnations []uint64) Targets {
	table := r.routes()
	own := table.urlsOf(r.cluster.Incarnation())

	targets := Targets{}
	for _, incarnation := range incarnations {
		urls := table.urlsOf(incarnation)
		for _, kind := range transport.Kinds() {
			list := usable(urls, kind)
			if len(list) == 0 {
				continue
			}
			// A load balancer sends all datagrams of an address to one edge, so the client would come back here.
			if kind.UDP && slices.Contains(own, list[0]) {
				continue
			}

			for _, url := range usable(own, kind) {
				if !slices.Contains(list, url) {
					list = append(list, url)
				}
			}
			targets[kind.Name] = append(targets[kind.Name], list)
		}
	}
	return targets
}

// usable returns the URLs that keep a client on its transport. An encrypted connection gets only encrypted URLs. An
// unencrypted one gets both kinds, because a proxy may have terminated its TLS.
func usable(urls []string, kind transport.Kind) []string {
	list := slices.DeleteFunc(slices.Clone(urls), func(url string) bool {
		other := transport.KindOf(url)
		return other.Class != kind.Class || kind.Encrypted && !other.Encrypted
	})
	if len(list) > 0 && kind.Class == "webtransport" { // the JavaScript SDK finds WebTransport by the WebSocket URL
		list = append(list, usable(urls, transport.KindOf("wss:"))...)
	}
	return list
}
