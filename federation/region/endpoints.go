package region

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// MaxEndpoints is how many endpoints the SDKs remember. The list should cover
	// several regions.
	MaxEndpoints = 32
	// perRegion is the most URLs that one region adds to the list.
	perRegion = 8
)

// Endpoints returns the URLs that a client should try, in this order: first those of
// its own region, if that is active, then those of the others. Edges of a region, and
// equally good regions, are in random order, so that the clients of a lost edge or
// region do not all move to the same place. Last come the other regions that keep their clients, because the active
// regions have no capacity for them, or no edge at all.
func (v *View) Endpoints(clientRegion string, random *rand.Rand) []string {
	// Shuffle the regions, and then move the client's own region to the front.
	order := random.Perm(len(v.Regions))
	if i := slices.IndexFunc(v.Regions, func(r Region) bool { return r.Name == clientRegion }); i >= 0 {
		at := slices.Index(order, i)
		order = slices.Insert(slices.Delete(order, at, at+1), 0, i)
	}

	// Edges follow the same rule: any edge is better than none.
	hasActiveEdge := slices.ContainsFunc(v.Regions, func(r Region) bool { return r.State == rpc.RegionActive && r.liveEdges() > 0 })

	urls := []string{}
	var waiting []string
	for _, i := range order {
		r := &v.Regions[i]
		if r.State == rpc.RegionActive && r.liveEdges() > 0 {
			urls = append(urls, r.pickEndpoints(random)...)
		}
		if (r.WaitsForCapacity() || !hasActiveEdge) && r.liveEdges() > 0 {
			waiting = append(waiting, r.pickEndpoints(random)...)
		}
	}

	// Reserve the end of the list for the regions that wait for room.
	waiting = waiting[:min(len(waiting), perRegion)]
	return append(urls[:min(len(urls), MaxEndpoints-len(waiting))], waiting...)
}

// SeemsPartitioned reports whether the view comes from the minority side of a partition, the region is on that side,
// and none of its core nodes can serve edges.
func (v *View) SeemsPartitioned(name string) bool {
	var reachable, unreachable int
	hasFailingNode := false
	for _, r := range v.Regions {
		for _, n := range r.Nodes {
			if n.Reachable && r.Name == name {
				if n.Problem == "" {
					return false
				}
				hasFailingNode = true
			}

			if n.Voter && n.Reachable {
				reachable++
			} else if n.Voter {
				unreachable++
			}
		}
	}
	return hasFailingNode && reachable <= unreachable
}

// StartElsewhere reorders the result of Endpoints, so that the first URL of each scheme is outside a region that seems
// partitioned. That region comes next, and not last: from within it, a partition looks the same as the death of all other
// regions, and clients would wait for each of their URLs in turn.
func (v *View) StartElsewhere(urls []string, partitionedRegion string) []string {
	var avoided []string
	for _, r := range v.Regions {
		if r.Name == partitionedRegion || v.SeemsPartitioned(r.Name) {
			avoided = append(avoided, r.Endpoints...)
		}
	}

	var first, rest, schemes []string
	for _, url := range urls {
		scheme, _, _ := strings.Cut(url, ":")
		if slices.Contains(avoided, url) || slices.Contains(schemes, scheme) {
			rest = append(rest, url)
			continue
		}
		first = append(first, url)
		schemes = append(schemes, scheme)
	}
	return append(first, rest...)
}

// pickEndpoints returns some of a region's URLs. Those of load balancers keep their
// order.
func (r *Region) pickEndpoints(random *rand.Rand) []string {
	if r.balanced {
		return r.Endpoints[:min(len(r.Endpoints), perRegion)]
	}

	var urls []string
	for _, i := range random.Perm(len(r.Edges)) {
		if r.Edges[i].Draining {
			continue
		}
		for _, u := range r.Edges[i].Endpoints {
			if !slices.Contains(urls, u) { // edges behind one load balancer have the same URLs
				urls = append(urls, u)
			}
		}
		if len(urls) >= perRegion {
			break
		}
	}
	return urls[:min(len(urls), perRegion)]
}
