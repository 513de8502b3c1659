package drill

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/transport"
)

// findEndpoints chooses the regions of the clients, and their URLs.
func (d *drill) findEndpoints(state *rpc.ControlState) error {
	urlsByRegion := map[string][]string{}
	for _, e := range d.Edges {
		region, url, ok := strings.Cut(e, "=")
		if !ok {
			return ops.Usagef("--edges %s: use REGION=URL", e)
		}
		urlsByRegion[region] = append(urlsByRegion[region], url)
	}

	var isolatedURLs []string // URLs of the edge that will be isolated
	for _, e := range state.GetEdges() {
		if d.part == rpc.PartEdge && e.GetName() == d.name {
			isolatedURLs = e.GetEndpoints()
		}

		// Without --edges, use a region's own endpoints or, if it has none, those that its edges advertise.
		if len(d.Edges) > 0 || e.GetDraining() || !rpc.InActiveRegion(state, e.GetRegion()) {
			continue
		}
		if balanced := rpc.RegionOf(state, e.GetRegion()).GetEndpoints(); len(balanced) > 0 {
			urlsByRegion[e.GetRegion()] = balanced
		} else {
			urlsByRegion[e.GetRegion()] = append(urlsByRegion[e.GetRegion()], e.GetEndpoints()...)
		}
	}

	for region, urls := range urlsByRegion {
		urls = slices.DeleteFunc(slices.Clone(urls), transport.OverUDP) // not every network allows UDP

		// Clients connect to the first URL. Put those of the edge that will be isolated first, so
		// that the clients notice the outage.
		rank := func(url string) int {
			if slices.Contains(isolatedURLs, url) {
				return 0
			}
			return 1
		}
		slices.SortStableFunc(urls, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })

		if len(urls) > 0 {
			d.regions = append(d.regions, region)
			urlsByRegion[region] = urls
		}
	}

	slices.Sort(d.regions)
	for _, region := range d.regions {
		d.urls = append(d.urls, urlsByRegion[region])
	}
	if len(d.urls) == 0 {
		return errors.New("no edge is attached to core, so the clients cannot connect")
	}

	d.warnings = d.missedRegions(state)
	return nil
}

// missedRegions returns a warning for each active region that gets no clients, because the verdict says nothing about it.
func (d *drill) missedRegions(state *rpc.ControlState) (warnings []string) {
	// Note for every region why it would have no clients. If it has edges, the second cause replaces the first.
	causes := map[string]string{}
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() {
			causes[n.GetRegion()] = "none of its edges is attached to core"
		}
	}
	for _, e := range state.GetEdges() {
		causes[e.GetRegion()] = "its edges are stopping, or advertise no URL over TCP"
	}

	for _, region := range slices.Sorted(maps.Keys(causes)) {
		if slices.Contains(d.regions, region) || !rpc.InActiveRegion(state, region) {
			continue
		}

		cause := causes[region]
		if len(d.Edges) > 0 {
			cause = "--edges has no URL over TCP for it"
		}
		warnings = append(warnings, fmt.Sprintf("the drill has no clients in region %s, because %s", operator.Printable(region), cause))
	}
	return warnings
}
