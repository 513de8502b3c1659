package spec

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

// MaxNodes limits the core nodes of a cluster.
const MaxNodes = 9

// Limits of a fleet file.
const (
	maxRegions    = 64
	maxClusters   = 16 // of a region
	maxFederation = 16 // processes of one cluster
	maxVoters     = 9  // core nodes of the fleet that vote: each publish waits for a quorum
	maxEdges      = 5000
	maxEvents     = 1000 // a ConfigMap can store 1 MiB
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

// Parse reads a fleet file. name is the file's name for errors. It reports all
// mistakes at once, each with its line and what to do.
func Parse(name string, text []byte) (*Fleet, error) {
	f, err := Decode(name, text)
	if err != nil {
		return nil, err
	}

	c := checker{f: f}
	c.fleet()
	if len(c.errs) > 0 {
		return nil, errors.Join(c.errs...)
	}
	return f, nil
}

// Decode reads a fleet file that may be incomplete. It checks only the keys and the types of their values.
func Decode(name string, text []byte) (*Fleet, error) {
	f := Defaults()
	f.file = name
	lines, err := config.ParseYAML(name, text, &f)
	if err != nil {
		return nil, err
	}
	f.lines = lines
	fill(&f)
	return &f, nil
}

// DecodeGit returns as much of the section git as can be read from a fleet file with mistakes.
func DecodeGit(text []byte) Git {
	f := Defaults()
	_, _ = config.ParseYAML("", text, &f) // it goes on after a wrong key or value
	return f.Git
}

// fill sets the values that follow from other ones.
func fill(f *Fleet) {
	for _, w := range f.Waves {
		f.WaveOrder += strings.Join(w.Regions, " ") + "\n"
	}

	for i := range f.Regions {
		for j := range f.Regions[i].Clusters {
			c := &f.Regions[i].Clusters[j]
			c.Key = fmt.Sprintf("regions[%d].clusters[%d]", i, j)
			c.LabelLearners = c.Voters > 0
			c.Context = cmp.Or(c.Context, c.Name)
			c.StorageClass = cmp.Or(c.StorageClass, f.Core.StorageClass)
			c.Autoscaler = cmp.Or(c.Autoscaler, f.Predictor.Autoscaler)

			if !f.Has(c.Key + ".flux.existing") {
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

func (c *checker) bad(key, format string, args ...any) {
	c.errs = append(c.errs, c.f.Errorf(key, format, args...))
}

func (c *checker) warn(key, format string, args ...any) {
	c.f.Warnings = append(c.f.Warnings, c.f.Errorf(key, format, args...))
}

// Has reports whether the fleet file's text has a key, such as regions[0].name.
func (f *Fleet) Has(key string) bool { return f.lines[key] > 0 }

// Errorf returns a mistake with the line of its key, or of the nearest key above it.
func (f *Fleet) Errorf(key, format string, args ...any) error {
	// For regions[0].name, try that key, then regions[0], and then regions.
	line := 0
	for at := key; at != "" && line == 0; {
		line = f.lines[at]
		i := strings.LastIndexAny(at, ".[")
		at = at[:max(i, 0)]
	}

	where := f.file
	if line > 0 {
		where = fmt.Sprintf("%s:%d", f.file, line)
	}
	return fmt.Errorf("%s: %s: %s", where, key, fmt.Sprintf(format, args...))
}

func (c *checker) networks(key string, list []string) {
	for i, p := range list {
		if _, err := netip.ParsePrefix(p); err != nil {
			c.bad(fmt.Sprintf("%s[%d]", key, i), "%q: want a network such as 10.1.0.0/16", p)
		}
	}
}

func (c *checker) fleet() {
	f := c.f
	c.name("name", f.Name, "name the fleet as in barrage cert init --cluster")
	c.name("namespace", f.Namespace, "")
	if n := f.Namespace; n == "default" || n == FluxSystem || n == f.Flux.Namespace || strings.HasPrefix(n, "kube-") {
		report := c.warn
		if n == "kube-system" {
			report = c.bad
		}
		report("namespace", "the fleet's policies isolate all other pods in %s: use a namespace of its own, such as barrage", n)
	}

	c.version()
	c.git()
	c.flux()
	c.core()
	c.edge()
	c.federation()
	c.predictor()
	c.tracing()
	c.secrets()
	c.mesh()
	c.regions()
	c.placements()
	c.waves()
	c.backup()
	c.controller()

	if len(c.errs) == 0 { // these need valid clusters
		c.connectivity()
		c.balancers()
		c.readinessGates()
		c.custom()
	}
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

	// Without a Secret that has its password, a user name is of use only if it is a token.
	if g.HasHTTPUser() && g.Secret == "" {
		c.warn("git.url", "if the part before @ is a token, everyone who may read the repository has it: revoke it, put a new one into a Secret, and set git.secret")
	}

	const notInBranch = " ~^:?*[\\"
	if g.SourceBranch != "" && (g.SourceBranch == g.Branch || strings.ContainsAny(g.SourceBranch, notInBranch)) {
		c.bad("git.source_branch", "%q: want the name of a branch other than git.branch", g.SourceBranch)
	}
	if g.Branch == "" || strings.ContainsAny(g.Branch, notInBranch) {
		c.bad("git.branch", "%q is not a branch name", g.Branch)
	}

	if g.Interval < time.Second || g.Interval > time.Hour {
		c.bad("git.interval", "%s: use 1s to 1h", g.Interval)
	}
	if g.Author != (Author{}) && !g.Author.Valid() {
		c.bad("git.author", "want a name and an address, such as {name: Fleet, email: fleet@example.com}")
	}
}

// HasHTTPUser reports whether the URL is like https://NAME@host/fleet.git. Many servers accept a token as that name.
func (g Git) HasHTTPUser() bool {
	u, err := url.Parse(g.URL)
	return err == nil && u.User != nil && u.Scheme != "ssh"
}

// Valid reports whether the author is complete, and fits into the header of a commit.
func (a Author) Valid() bool {
	return strings.TrimSpace(a.Name) != "" && strings.Contains(a.Email, "@") && !strings.ContainsAny(a.Name+a.Email, "<>\n\x00")
}

func (c *checker) flux() {
	flux := c.f.Flux
	if flux.Timeout < minTimeout || flux.Timeout > maxTimeout {
		c.bad("flux.timeout", "%s: use %s to %s", flux.Timeout, minTimeout, maxTimeout)
	}

	if flux.Images && flux.Policy == "" {
		c.bad("flux.images", "set flux.policy too: the range of versions to use, such as 1.x")
	}
	if !flux.Images && flux.Policy != "" {
		c.warn("flux.policy", "it has no effect: set flux.images: true, or remove it")
	}
	if flux.Provider != "" && (!flux.Images || !slices.Contains([]string{"aws", "gcp", "azure"}, flux.Provider)) {
		c.bad("flux.provider", "%q: use aws, gcp or azure, with flux.images", flux.Provider)
	}

	flux.Existing = slices.ContainsFunc(c.f.Clusters(), func(cl *Cluster) bool { return cl.Flux.Existing })
	c.fluxInstall("flux", flux.FluxInstall)
	if flux.Alerts != "" && flux.AlertKey == "" {
		c.bad("flux.alerts", "set flux.alert_key too: the name of the Secret with the key")
	}
}

func (c *checker) fluxInstall(key string, install FluxInstall) {
	c.name(key+".namespace", install.Namespace, "")
	if !install.Existing && (install.Namespace != FluxSystem || install.ServiceAccount != "") {
		c.bad(key, "namespace and service_account are for a Flux that is already installed: set existing: true, or remove them")
	}
}

func (c *checker) core() {
	core := c.f.Core
	if core.Shards < 1 || core.Shards > 64 {
		c.bad("core.shards", "%d: use 1 to 64", core.Shards)
	}
	if core.Survive != "region" && core.Survive != "zone" {
		c.bad("core.survive", "%q: use region or zone", core.Survive)
	}
	if core.Home != "" && c.f.Region(core.Home) == nil {
		c.bad("core.home", "there is no region %q%s", core.Home, c.suggestRegion(core.Home))
	}

	if core.Storage < 1<<30 {
		c.bad("core.storage", "use 1GiB or more")
	}
	c.resources("core", core.CPU, core.Memory)

	if core.Bootstrap != "" && !slices.ContainsFunc(c.f.Nodes(), func(n Node) bool { return n.Name == core.Bootstrap && n.Votes }) {
		c.bad("core.bootstrap", "there is no voting node %q; the first one is core-CLUSTER-0, and a fleet that has started no longer needs this key", core.Bootstrap)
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

	if len(e.Keys) == 0 && e.JWKS == "" && len(e.Issuers) == 0 && e.Config["auth"] == nil {
		c.bad("edge", "keys or jwks is missing: set one of them, to verify clients' tokens (barrage token new-key)")
	}
	c.tokens("edge", e.Tokens)
	for _, s := range append([]Signer{e.Signer}, e.Issuers...) {
		if isPrivate(s.JWKS) && len(e.JWKSAllow) == 0 && e.Config["auth"] == nil {
			c.warn("edge.jwks_allow", "edges fetch no keys from private addresses: list the network of %s", s.JWKS)
		}
	}

	if e.BeforeDrain < minDrain || e.BeforeDrain > maxDrain || e.BeforeDrain%time.Second != 0 {
		c.bad("edge.before_drain", "%s: use whole seconds, %s to %s", e.BeforeDrain, minDrain, maxDrain)
	}

	for i, k := range e.FilterKeys {
		if _, ok := publicKey(k).(ed25519.PublicKey); !ok {
			c.bad(fmt.Sprintf("edge.filter_keys[%d]", i), "want the contents of filter.pub, from barrage filter key")
		}
	}
	if a := e.Admission; a != (Admission{}) && (a.Address == "" || !domain.MatchString(a.Secret)) {
		c.bad("edge.admission", "set address to the service's URL, and secret to the name of a Secret (not to the secret itself)")
	}

	if !slices.Contains(serviceTypes, e.Service) {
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

	c.tokens("federation", f.Tokens)
	if f.Issuer != "" && len(f.Keys) == 0 && f.JWKS == "" && f.Config["auth"] == nil {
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

func (c *checker) predictor() {
	p := c.f.Predictor
	if !slices.Contains([]string{Off, "forecast-only", "publish"}, p.Mode) {
		c.bad("predictor.mode", "%q: use off, forecast-only or publish", p.Mode)
	}
	c.autoscaler("predictor.autoscaler", p.Autoscaler)
	if p.Mode == "publish" && !slices.ContainsFunc(c.f.Clusters(), func(cl *Cluster) bool { return cl.Autoscaler != None }) {
		c.bad("predictor.mode", "no autoscaler reads the forecast: set predictor.autoscaler to %s or %s", Adapter, KEDA)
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

func (c *checker) autoscaler(key, value string) {
	if c.f.Has(key) && !slices.Contains([]string{None, Adapter, KEDA}, value) {
		c.bad(key, "%q: use %s, %s or %s", value, None, Adapter, KEDA)
	}
}

func (c *checker) tracing() {
	t := c.f.Tracing
	// The ranges are negated so that NaN is refused too.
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
