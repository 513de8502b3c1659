package spec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/transport"
)

func (c *checker) regions() {
	f := c.f
	if len(f.Regions) == 0 || len(f.Regions) > maxRegions {
		c.bad("regions", "%d: use 1 to %d", len(f.Regions), maxRegions)
	}

	regionIndex := map[string]int{}
	regionOfCluster := map[string]string{}
	voters := 0
	for i, r := range f.Regions {
		key := fmt.Sprintf("regions[%d]", i)
		c.name(key+".name", r.Name, "")
		if first, twice := regionIndex[r.Name]; twice {
			c.bad(key+".name", "there is already a region %q, on line %d; choose another name", r.Name, f.lines[fmt.Sprintf("regions[%d].name", first)])
		} else {
			regionIndex[r.Name] = i
		}
		if len(r.Clusters) == 0 || len(r.Clusters) > maxClusters {
			c.bad(key, "region %s has %d clusters: name 1 to %d under clusters, or remove it", r.Name, len(r.Clusters), maxClusters)
		}

		for k, e := range r.Endpoints {
			if transport.CheckURL(e) != nil {
				c.bad(fmt.Sprintf("%s.endpoints[%d]", key, k), "%q: want wss://…, ws://…, tcps://…, tcp://…, quic://…, or https://… for WebTransport", e)
			}
		}
		if len(r.Endpoints) == 0 && f.Edge.TLS && f.Secrets.PublicIssuer != "" {
			c.bad(key+".endpoints", "secrets.public_issuer needs the names for the certificate: list the region's endpoints")
		}
		if r.OverUDP() && !c.f.Edge.TLS {
			c.bad(key+".endpoints", "QUIC and WebTransport are always encrypted, to the edge itself: set edge.tls, or remove their endpoints")
		}

		for j, cl := range r.Clusters {
			at := fmt.Sprintf("%s.clusters[%d]", key, j)
			c.cluster(at, cl)
			if other, twice := regionOfCluster[cl.Name]; twice {
				c.bad(at+".name", "region %s already has a cluster %q; names must be unique in the whole fleet", other, cl.Name)
			}
			regionOfCluster[cl.Name] = r.Name
			voters += cl.Voters
		}
	}

	switch {
	case len(f.Regions) == 0:
	case voters == 0:
		c.bad("regions", "no core node votes: give a cluster voters: 1 or more")
	case voters > maxVoters || voters%2 == 0:
		c.bad("regions", "%d core nodes vote: use an odd number up to %d; an even number is no safer than one voter less (learners replicate without a vote)", voters, maxVoters)
	}
}

func (c *checker) cluster(key string, cl Cluster) {
	c.name(key+".name", cl.Name, "")
	if cl.Domain != "" && !domain.MatchString(cl.Domain) {
		c.bad(key+".domain", "%q: want the domain of its services as the other clusters resolve it, such as eu-1.example.com (cluster.local is the same in all)", cl.Domain)
	}

	if cl.Voters < 0 || cl.Learner < 0 || cl.Voters+cl.Learner > MaxNodes || cl.Voters+cl.Learner == 0 {
		c.bad(key+".voters", "%d voters and %d learners: use 1 to %d core nodes; edges need one in their cluster", cl.Voters, cl.Learner, MaxNodes)
	}
	if len(cl.Core) > 0 && len(cl.Core) != cl.Voters+cl.Learner {
		c.bad(key+".core", "%d addresses for %d core nodes: give one for each, or none", len(cl.Core), cl.Voters+cl.Learner)
	}
	for i, a := range cl.Core {
		if host, port := HostPort(a); host == "" || port == 0 {
			c.bad(fmt.Sprintf("%s.core[%d]", key, i), "%q: want host:port", a)
		}
	}

	c.networks(key+".peers", cl.Peers)
	c.autoscaler(key+".autoscaler", cl.Autoscaler)
	if c.f.Has(key + ".flux") {
		c.fluxInstall(key+".flux", cl.Flux)
	}
	if cl.Min < 1 || cl.Max < cl.Min || cl.Max > maxEdges {
		c.bad(key, "min %d, max %d: use at least 1 edge, at most %d", cl.Min, cl.Max, maxEdges)
	}
}

// connectivity checks that clusters can reach each other. Settings that work only in unusual networks get a warning.
func (c *checker) connectivity() {
	f := c.f
	clusters := f.Clusters()
	restricted := slices.ContainsFunc(f.Nodes(), func(n Node) bool {
		_, cl := f.Cluster(n.Cluster)
		return n.Balanced && f.Service(cl, "core", n.Name).Sources != nil
	})

	domains := map[string]bool{"cluster.local": true}
	addresses := map[string]bool{}
	for _, cl := range clusters {
		const remedy = "list an address for each core node, such as core: [core-eu.example.com:7000]"
		switch {
		case len(cl.Core) > 0 || len(clusters) == 1:
			// Its nodes have addresses, or there is no other cluster.
		case cl.Domain == "":
			c.bad(cl.Key+".core", "other clusters cannot reach its core nodes: %s", remedy)
		case domains[cl.Domain]:
			c.warn(cl.Key+".domain", "other clusters resolve %s to their own Services, unless a mesh joins them: %s", cl.Domain, remedy)
		}
		domains[cl.Domain] = true

		if restricted && len(cl.Peers) == 0 {
			c.warn(cl.Key+".peers", "only the sources of their Services may reach core nodes: list the addresses from which %s calls them", cl.Name)
		}
		for i, a := range cl.Core {
			if addresses[a] {
				c.bad(fmt.Sprintf("%s.core[%d]", cl.Key, i), "another node has the address %s: give each core node its own", a)
			}
			addresses[a] = true
		}
	}

	votes, total := f.votes()
	for _, r := range f.Regions {
		if f.Core.Survive == "region" && 2*votes[r.Name] >= total && votes[r.Name] > 0 {
			c.warn("core.survive", "region %s has %d of %d votes, so its loss stops every room: spread the voters over three regions, or use survive: zone if the fleet is new", r.Name, votes[r.Name], total)
		}
	}
}

// votes counts the voters of each region.
func (f *Fleet) votes() (byRegion map[string]int, total int) {
	byRegion = map[string]int{}
	for _, n := range f.Nodes() {
		if n.Votes {
			byRegion[n.Region]++
			total++
		}
	}
	return byRegion, total
}

// waves must contain every region once. No wave of several regions may contain a
// majority of the votes.
func (c *checker) waves() {
	f := c.f
	if len(f.Waves) == 0 && len(f.Regions) > 0 {
		c.bad("waves", "no waves: list the regions in the order in which they get a new version, such as waves: [{regions: [%s], soak: 10m}, …]", f.Regions[0].Name)
		return
	}

	waveOfRegion := map[string]int{}
	votes, total := f.votes()
	for i, w := range f.Waves {
		key := fmt.Sprintf("waves[%d]", i)
		if len(w.Regions) == 0 {
			c.bad(key, "it has no regions")
		}

		waveVotes := 0
		for j, r := range w.Regions {
			at := fmt.Sprintf("%s.regions[%d]", key, j)
			if f.Region(r) == nil {
				c.bad(at, "there is no region %q%s", r, c.suggestRegion(r))
				continue
			}
			if first, twice := waveOfRegion[r]; twice {
				c.bad(at, "region %s is in wave %d already", r, first+1)
				continue
			}
			waveOfRegion[r] = i
			waveVotes += votes[r]
		}

		if len(w.Regions) > 1 && total > 0 && waveVotes > (total-1)/2 {
			c.bad(key+".regions", "%s have %d of %d votes: a version that breaks core would take the majority with it; put them into waves of their own", strings.Join(w.Regions, ", "), waveVotes, total)
		}

		if w.Soak < 0 || w.Soak > maxSoak {
			c.bad(key+".soak", "%s: use 0s to %s", w.Soak, maxSoak)
		}
		if g := w.Gate; g.Errors < 0 || g.Errors > 100 || g.Reconnects < 0 || g.Reconnects > 100 || g.Latency < 0 {
			c.bad(key+".gate", "errors and reconnects are percent, latency a duration")
		}
	}

	for i, r := range f.Regions {
		if _, ok := waveOfRegion[r.Name]; !ok && r.Name != "" {
			c.bad(fmt.Sprintf("regions[%d].name", i), "region %s is in no wave: it would never get a new version", r.Name)
		}
	}
}

// suggestRegion suggests a region with a similar name.
func (c *checker) suggestRegion(name string) string {
	var names []string
	for _, r := range c.f.Regions {
		names = append(names, r.Name)
	}
	if n := config.Nearest(name, names); n != "" {
		return fmt.Sprintf("; did you mean %s?", n)
	}
	return ""
}
