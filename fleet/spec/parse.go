package spec

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/transport"
)

// Limits of a description.
const (
	maxRegions    = 64
	maxClusters   = 16 // of a region
	maxFederation = 16 // processes of one cluster
	maxNodes      = 9  // core nodes of a cluster
	maxVoters     = 9  // core nodes of the fleet that vote: each publish waits for a majority
	maxEdges      = 5000
	maxEvents     = 1000 // a ConfigMap holds 1 MiB
	maxSoak       = 7 * 24 * time.Hour
	minTimeout    = 30 * time.Second // Flux raises shorter timeouts to this
	maxTimeout    = time.Hour
	minDrain      = time.Second
	maxDrain      = time.Hour
	maxTraces     = 100_000 // that may begin at an edge in one second
)

var (
	label  = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,38}[a-z0-9])?$`)
	digest = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)
	// repository is a registry and a path, without a tag (OCI distribution
	// specification).
	repository = regexp.MustCompile(`^[a-z0-9.-]+(:[0-9]+)?(/[a-z0-9]+([._-]+[a-z0-9]+)*)+$`)
	domain     = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)
	quantity   = regexp.MustCompile(`^([0-9]+m|[0-9]+(\.[0-9]{1,3})?)$`)
)

// Parse reads a description. name is the file's name for errors. It reports all
// mistakes at once, each with its line and what to do.
func Parse(name string, text []byte) (*Fleet, error) {
	f := Defaults()
	f.file = name
	lines, err := config.ParseYAML(name, text, &f)
	if err != nil {
		return nil, err
	}
	f.lines = lines
	fill(&f)
	c := checker{f: &f}
	c.fleet()
	if len(c.errs) > 0 {
		return nil, errors.Join(c.errs...)
	}
	return &f, nil
}

// fill sets the values that follow from other ones.
func fill(f *Fleet) {
	for i := range f.Regions {
		for j := range f.Regions[i].Clusters {
			c := &f.Regions[i].Clusters[j]
			c.Context = cmp.Or(c.Context, c.Name)
			c.StorageClass = cmp.Or(c.StorageClass, f.Core.StorageClass)
			c.Autoscaler = cmp.Or(c.Autoscaler, f.Predictor.Autoscaler)
			if _, set := f.lines[fmt.Sprintf("regions[%d].clusters[%d].flux.existing", i, j)]; !set {
				c.Flux.Existing = f.Flux.Existing
			}
			if c.Flux.Existing {
				c.Flux.Namespace = cmp.Or(c.Flux.Namespace, f.Flux.Namespace)
				c.Flux.ServiceAccount = cmp.Or(c.Flux.ServiceAccount, f.Flux.ServiceAccount)
			}
			c.Flux.Namespace = cmp.Or(c.Flux.Namespace, FluxSystem)
			if c.Min == 0 && c.Max == 0 {
				c.Min, c.Max = 2, 20
			}
		}
	}
}

// checker collects mistakes.
type checker struct {
	f    *Fleet
	errs []error
}

// bad reports a mistake with the line of its key, or of the nearest key above it.
func (c *checker) bad(key, format string, args ...any) {
	line := 0
	for at := key; at != "" && line == 0; {
		line = c.f.lines[at]
		i := strings.LastIndexAny(at, ".[")
		at = at[:max(i, 0)]
	}
	where := c.f.file
	if line > 0 {
		where = fmt.Sprintf("%s:%d", c.f.file, line)
	}
	c.errs = append(c.errs, fmt.Errorf("%s: %s: %s", where, key, fmt.Sprintf(format, args...)))
}

func (c *checker) fleet() {
	f := c.f
	c.name("name", f.Name, "name the fleet as in barrage cert init --cluster")
	c.name("namespace", f.Namespace, "")
	c.version()
	c.git()
	c.flux()
	c.core()
	c.edge()
	c.federation()
	c.predictor()
	c.tracing()
	if s := f.Secrets; s.Certificates != BySecret && s.Certificates != ByCertManager {
		c.bad("secrets.certificates", "%q: use %s or %s", s.Certificates, BySecret, ByCertManager)
	} else if s.Certificates == ByCertManager && (s.Issuer == "" || f.Edge.TLS && s.PublicIssuer == "") {
		c.bad("secrets.issuer", "set issuer and, with edge.tls, public_issuer: the names of ClusterIssuers")
	}
	c.regions()
	c.waves()
}

func (c *checker) name(key, value, hint string) {
	if !label.MatchString(value) {
		c.bad(key, "%q: %s", value, cmp.Or(hint, "use a to z, 0 to 9 and -, 40 at most"))
	}
}

func (c *checker) version() {
	v := c.f.Version
	if !repository.MatchString(v.Image) {
		c.bad("version.image", "%q: want a repository without tag, such as registry.example.com/barrage", v.Image)
	}
	if !digest.MatchString(v.Digest) {
		c.bad("version.digest", "%q: want sha256: and 64 digits; a tag alone may be moved", v.Digest)
	}
}

func (c *checker) git() {
	g := c.f.Git
	switch u, err := url.Parse(g.URL); {
	case g.URL == "":
		c.bad("git", "url is missing: set the URL of the repository that Flux reads")
	case err != nil || u.Host == "" || !slices.Contains([]string{"https", "http", "ssh"}, u.Scheme):
		c.bad("git.url", "%q: want https://…, http://… or ssh://git@host/…", g.URL)
	case u.Scheme == "ssh" && g.Secret == "":
		c.bad("git.url", "ssh needs git.secret: the name of the Secret with identity and known_hosts")
	}
	if u, err := url.Parse(g.URL); err == nil && u.User != nil {
		if _, has := u.User.Password(); has {
			c.bad("git.url", "the URL contains a password; put it into a Secret, and set git.secret to the name of that Secret")
		}
	}
	if g.Branch == "" || strings.ContainsAny(g.Branch, " ~^:?*[\\") {
		c.bad("git.branch", "%q is not a branch name", g.Branch)
	}
	if g.Interval < time.Second || g.Interval > time.Hour {
		c.bad("git.interval", "%s: use 1s to 1h", g.Interval)
	}
}

func (c *checker) flux() {
	x := c.f.Flux
	if x.Timeout < minTimeout || x.Timeout > maxTimeout {
		c.bad("flux.timeout", "%s: use %s to %s", x.Timeout, minTimeout, maxTimeout)
	}
	if x.Images && x.Policy == "" {
		c.bad("flux.images", "set flux.policy too: the range of versions to use, such as 1.x")
	}
	if x.Alerts != "" && x.AlertKey == "" {
		c.bad("flux.alerts", "set flux.alert_key too: the name of the Secret with the key")
	}
}

func (c *checker) core() {
	o := c.f.Core
	if o.Shards < 1 || o.Shards > 64 {
		c.bad("core.shards", "%d: use 1 to 64", o.Shards)
	}
	if o.Survive != "region" && o.Survive != "zone" {
		c.bad("core.survive", "%q: use region or zone", o.Survive)
	}
	if o.Home != "" && c.f.Region(o.Home) == nil {
		c.bad("core.home", "there is no region %q%s", o.Home, c.near(o.Home))
	}
	if o.Storage < 1<<30 {
		c.bad("core.storage", "use 1GiB or more")
	}
	c.resources("core", o.CPU, o.Memory)
	if o.Bootstrap != "" && !slices.ContainsFunc(c.f.Nodes(), func(n Node) bool { return n.Name == o.Bootstrap && n.Votes }) {
		c.bad("core.bootstrap", "there is no voting node %q; the first one is core-CLUSTER-0", o.Bootstrap)
	}
}

func (c *checker) resources(key, cpu string, memory config.Bytes) {
	if !quantity.MatchString(cpu) {
		c.bad(key+".cpu", "%q: use cores, such as 2 or 500m", cpu)
	}
	if memory < 128<<20 {
		c.bad(key+".memory", "use 128MiB or more")
	}
}

func (c *checker) edge() {
	e := c.f.Edge
	if e.PerPod < 1 {
		c.bad("edge.per_pod", "%d: use 1 or more, the number of connections for one edge", e.PerPod)
	}
	c.resources("edge", e.CPU, e.Memory)
	if e.Drain < minDrain || e.Drain > maxDrain {
		c.bad("edge.drain", "%s: use %s to %s", e.Drain, minDrain, maxDrain)
	}
	if len(e.Keys) == 0 && e.JWKS == "" {
		c.bad("edge", "keys or jwks is missing: set one of them, to verify clients' tokens (barrage token new-key)")
	}
	c.keys("edge", e.Keys, e.JWKS)
	if !slices.Contains([]string{"LoadBalancer", "NodePort", "ClusterIP"}, e.Service) {
		c.bad("edge.service", "%q: use LoadBalancer, NodePort or ClusterIP", e.Service)
	}
	if e.Port != 0 && (e.Service != "NodePort" || e.Port < 30000 || e.Port > 32766) {
		c.bad("edge.node_port", "%d: use 30000 to 32766, with service: NodePort", e.Port)
	}
}

// federation checks the admin API.
func (c *checker) federation() {
	f := c.f.Federation
	if f.Replicas < 0 || f.Replicas > maxFederation {
		c.bad("federation.replicas", "%d: use 0 to %d", f.Replicas, maxFederation)
	}
	c.keys("federation", f.Keys, f.JWKS)
	if f.Issuer != "" && len(f.Keys) == 0 && f.JWKS == "" {
		c.bad("federation.issuer", "an issuer without keys: give keys or jwks too")
	}
	switch f.Webhooks {
	case "":
	case PublicWebhooks, PrivateWebhooks:
		if f.Replicas == 0 {
			c.bad("federation.webhooks", "federation processes deliver the events: set federation.replicas to 1 or more")
		}
	default:
		c.bad("federation.webhooks", "%q: use %s or %s", f.Webhooks, PublicWebhooks, PrivateWebhooks)
	}
}

func (c *checker) keys(of string, keys []Key, jwks string) {
	if u, err := url.Parse(jwks); jwks != "" && (err != nil || u.Scheme != "https" || u.Host == "") {
		c.bad(of+".jwks", "%q: want https://…, where the issuer of tokens publishes its keys", jwks)
	}
	for i, k := range keys {
		if !public(k.PEM) {
			c.bad(fmt.Sprintf("%s.keys[%d].pem", of, i), "want a public key, PEM, and nothing else: everyone who may read the repository can see this file (barrage token new-key makes a pair)")
		}
		if k.Algorithm == "" || strings.HasPrefix(k.Algorithm, "HS") {
			c.bad(fmt.Sprintf("%s.keys[%d]", of, i), "algorithm %q: want a public key's, such as EdDSA", k.Algorithm)
		}
	}
}

// public says that a text is one public key.
func public(text string) bool {
	block, rest := pem.Decode([]byte(text))
	if block == nil || block.Type != "PUBLIC KEY" || strings.TrimSpace(string(rest)) != "" {
		return false
	}
	_, err := x509.ParsePKIXPublicKey(block.Bytes)
	return err == nil
}

func (c *checker) predictor() {
	p := c.f.Predictor
	if !slices.Contains([]string{Off, "forecast-only", "publish"}, p.Mode) {
		c.bad("predictor.mode", "%q: use off, forecast-only or publish", p.Mode)
	}
	if p.Autoscaler != Adapter && p.Autoscaler != KEDA {
		c.bad("predictor.autoscaler", "%q: use %s or %s", p.Autoscaler, Adapter, KEDA)
	}
	if p.Lead < time.Second || p.Lead > 15*time.Minute {
		c.bad("predictor.lead", "%s: use 1s to 15m", p.Lead)
	}
	if u, err := url.Parse(p.Prometheus); p.Prometheus != "" && (err != nil || u.Host == "") {
		c.bad("predictor.prometheus", "%q: want a URL such as http://prometheus.monitoring:9090", p.Prometheus)
	}
	if p.Max != 0 && p.Max < c.f.Edge.PerPod {
		c.bad("predictor.max", "%d: it is a load, not a number of edges; use at least edge.per_pod", p.Max)
	}
	if n := len(p.Events); n > maxEvents {
		c.bad("predictor.events", "%d events: list at most %d, and announce others through the admin API", n, maxEvents)
	} else if n > 0 && p.Mode == Off {
		c.bad("predictor.events", "events need the predictor: set predictor.mode to publish, or remove them")
	}
	for i, e := range p.Events {
		key := fmt.Sprintf("predictor.events[%d]", i)
		if _, err := e.Rule(); err != nil {
			c.bad(key, "%v", err)
		}
		if e.Region != "" && c.f.Region(e.Region) == nil {
			c.bad(key+".region", "there is no region %q", e.Region)
		}
	}
}

func (c *checker) tracing() {
	t := c.f.Tracing
	if !(t.Share >= 0 && t.Share <= 1) {
		c.bad("tracing.share", "%v: use 0 to 1, such as 0.001 for one message in a thousand", t.Share)
	}
	if !(t.Rate > 0 && t.Rate <= maxTraces) {
		c.bad("tracing.rate", "%v: use more than 0, up to %d; to trace nothing, set share to 0", t.Rate, maxTraces)
	}
	if u, err := url.Parse(t.Collector); t.Collector != "" && (err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		c.bad("tracing.collector", "%q: want a URL such as http://collector.monitoring:4318", t.Collector)
	} else if u != nil && u.User != nil {
		c.bad("tracing.collector", "the URL contains a user or password, and everyone who may read the repository can see it; use a collector in the cluster that adds them")
	}
	if t.Protocol != OverHTTP && t.Protocol != OverGRPC {
		c.bad("tracing.protocol", "%q: use %s or %s", t.Protocol, OverHTTP, OverGRPC)
	}
}

func (c *checker) regions() {
	f := c.f
	if len(f.Regions) == 0 || len(f.Regions) > maxRegions {
		c.bad("regions", "%d: use 1 to %d", len(f.Regions), maxRegions)
	}
	regions, clusters, voters := map[string]int{}, map[string]string{}, 0
	for i, r := range f.Regions {
		key := fmt.Sprintf("regions[%d]", i)
		c.name(key+".name", r.Name, "")
		if first, twice := regions[r.Name]; twice {
			c.bad(key+".name", "there is already a region %q, on line %d; choose another name", r.Name, f.lines[fmt.Sprintf("regions[%d].name", first)])
		} else {
			regions[r.Name] = i
		}
		if len(r.Clusters) == 0 || len(r.Clusters) > maxClusters {
			c.bad(key, "region %s has %d clusters: name 1 to %d under clusters, or remove it", r.Name, len(r.Clusters), maxClusters)
		}
		for k, e := range r.Endpoints {
			if transport.CheckURL(e) != nil {
				c.bad(fmt.Sprintf("%s.endpoints[%d]", key, k), "%q: want wss://…, ws://…, tcps://…, tcp://…, quic://…, or https://… for WebTransport", e)
			}
		}
		if r.OverUDP() && !c.f.Edge.TLS {
			c.bad(key+".endpoints", "QUIC and WebTransport are always encrypted, to the edge itself: set edge.tls, or remove their endpoints")
		}
		for j, cl := range r.Clusters {
			at := fmt.Sprintf("%s.clusters[%d]", key, j)
			c.cluster(at, cl)
			if other, twice := clusters[cl.Name]; twice {
				c.bad(at+".name", "region %s already has a cluster %q; names must be unique in the whole fleet", other, cl.Name)
			}
			clusters[cl.Name] = r.Name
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
	if !domain.MatchString(cl.Domain) {
		c.bad(key+".domain", "%q: want the domain of its services as the other clusters resolve it, such as eu-1.example.com (cluster.local is the same in all)", cl.Domain)
	}
	if cl.Voters < 0 || cl.Learner < 0 || cl.Voters+cl.Learner > maxNodes || cl.Voters+cl.Learner == 0 {
		c.bad(key+".voters", "%d voters and %d learners: use 1 to %d core nodes; edges need one in their cluster", cl.Voters, cl.Learner, maxNodes)
	}
	if len(cl.Core) > 0 && len(cl.Core) != cl.Voters+cl.Learner {
		c.bad(key+".core", "%d addresses for %d core nodes: give one for each, or none", len(cl.Core), cl.Voters+cl.Learner)
	}
	for i, a := range cl.Core {
		if u, err := url.Parse("//" + a); err != nil || u.Host != a || u.Hostname() == "" || u.Port() == "" {
			c.bad(fmt.Sprintf("%s.core[%d]", key, i), "%q: want host:port", a)
		}
	}
	for i, p := range cl.Peers {
		if _, err := netip.ParsePrefix(p); err != nil {
			c.bad(fmt.Sprintf("%s.peers[%d]", key, i), "%q: want a network such as 10.1.0.0/16", p)
		}
	}
	if cl.Min < 1 || cl.Max < cl.Min || cl.Max > maxEdges {
		c.bad(key, "min %d, max %d: use at least 1 edge, at most %d", cl.Min, cl.Max, maxEdges)
	}
}

// waves must contain every region once. No wave of several regions may contain a
// majority of the votes.
func (c *checker) waves() {
	f := c.f
	if len(f.Waves) == 0 && len(f.Regions) > 0 {
		c.bad("waves", "no waves: list the regions in the order in which they get a new version, such as waves: [{regions: [%s], soak: 10m}, …]", f.Regions[0].Name)
		return
	}
	in, votes := map[string]int{}, map[string]int{}
	total := 0
	for _, n := range f.Nodes() {
		if n.Votes {
			votes[n.Region]++
			total++
		}
	}
	for i, w := range f.Waves {
		key := fmt.Sprintf("waves[%d]", i)
		if len(w.Regions) == 0 {
			c.bad(key, "it has no regions")
		}
		sum := 0
		for j, r := range w.Regions {
			at := fmt.Sprintf("%s.regions[%d]", key, j)
			if f.Region(r) == nil {
				c.bad(at, "there is no region %q%s", r, c.near(r))
				continue
			}
			if first, twice := in[r]; twice {
				c.bad(at, "region %s is in wave %d already", r, first+1)
				continue
			}
			in[r] = i
			sum += votes[r]
		}
		if len(w.Regions) > 1 && total > 0 && sum > (total-1)/2 {
			c.bad(key+".regions", "%s hold %d of %d votes: a version that breaks core would take the majority with it; put them into waves of their own", strings.Join(w.Regions, ", "), sum, total)
		}
		if w.Soak < 0 || w.Soak > maxSoak {
			c.bad(key+".soak", "%s: use 0s to %s", w.Soak, maxSoak)
		}
		if g := w.Gate; g.Errors < 0 || g.Errors > 100 || g.Reconnects < 0 || g.Reconnects > 100 || g.Latency < 0 {
			c.bad(key+".gate", "errors and reconnects are percent, latency a duration")
		}
	}
	for i, r := range f.Regions {
		if _, is := in[r.Name]; !is && r.Name != "" {
			c.bad(fmt.Sprintf("regions[%d].name", i), "region %s is in no wave: it would never get a new version", r.Name)
		}
	}
}

// near suggests a region with a similar name.
func (c *checker) near(name string) string {
	var names []string
	for _, r := range c.f.Regions {
		names = append(names, r.Name)
	}
	if n := config.Nearest(name, names); n != "" {
		return fmt.Sprintf("; did you mean %s?", n)
	}
	return ""
}

// A Node is a core node.
type Node struct {
	Name, Region, Cluster string
	Address               string // host:port for other clusters
	Votes                 bool
}

// Nodes are all core nodes, in the order of the description.
func (f *Fleet) Nodes() (list []Node) {
	for _, r := range f.Regions {
		for _, c := range r.Clusters {
			for i := range max(c.Voters, 0) + max(c.Learner, 0) {
				list = append(list, f.node(r, c, i))
			}
		}
	}
	return list
}

// node is node i of a cluster: the voters come first.
func (f *Fleet) node(r Region, c Cluster, i int) Node {
	set, ordinal := "core-"+c.Name, i
	if i >= c.Voters {
		set, ordinal = "learner-"+c.Name, i-c.Voters
	}
	n := Node{Name: fmt.Sprintf("%s-%d", set, ordinal), Region: r.Name, Cluster: c.Name, Votes: i < c.Voters}
	n.Address = fmt.Sprintf("%s.core.%s.svc.%s:%d", n.Name, f.Namespace, c.Domain, CorePort)
	if i < len(c.Core) {
		n.Address = c.Core[i]
	}
	return n
}
