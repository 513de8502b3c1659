package controller

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
)

// A service is what the edges of a fleet run. Image 0 is the first, and simulation.faults says which ones do not work.
type service struct {
	image   int
	origin  int  // a setting of all edges
	local   int  // a setting of the edges of ap-1
	lockout bool // the audience of tokens has a typo
}

// in returns the part of a service that a cluster has.
func (v service) in(cluster string) service {
	if cluster != "ap-1" {
		v.local = 0
	}
	return v
}

type bounds struct{ min, max int }

// A draft has the values of a fleet file that people change in a simulation.
type draft struct {
	service
	attempt      int
	bounds       [5]bounds // by the index of the cluster
	event        int       // size of the announced event; 0: there is none
	fluxImages   bool
	balanced     bool   // the voter of eu-1 has a load balancer
	apiSource    string // the network from which back ends may call; empty: there is no server API
	more         string // further keys
	invalid      bool
	allowLockout bool
}

func firstDraft() (d draft) {
	for i := range d.bounds {
		d.bounds[i] = bounds{2, 20}
	}
	return d
}

// fleetFile returns the text of a draft.
func (s *simulation) fleetFile(d draft) []byte {
	audience := "chat"
	if d.lockout {
		audience = "typo"
	}

	text := fmt.Appendf(nil, `name: live
version: {image: registry.example.com/barrage, tag: 1.0.%d, digest: "sha256:%064[1]d", attempt: %d}
federation: {replicas: 0}
edge: {jwks: "https://id.example.com/keys", audience: [%s], origins: ["https://origin-%d.example.com"], api: %t}
`, d.image, d.attempt, audience, d.origin, d.apiSource != "")
	if d.apiSource != "" {
		text = fmt.Appendf(text, "services: {edge-api: {sources: [%s]}}\n", d.apiSource)
	}

	if s.branch == "main" {
		text = append(text, "git: {url: https://git.example.com/fleet.git, secret: git}\n"...)
	} else {
		text = append(text, "git: {url: https://git.example.com/fleet.git, secret: git, branch: rendered, source_branch: main}\n"...)
		text = append(text, "controller: {cluster: eu-1, git_secret: git}\n"...)
	}
	if d.fluxImages {
		text = append(text, "flux: {images: true, policy: 1.x}\n"...)
	}
	if d.event > 0 {
		text = fmt.Appendf(text, "predictor: {events: [{start: \"2030-01-01T20:00:00Z\", end: \"22:00\", size: %d}]}\n", d.event)
	}
	if d.invalid {
		text = append(text, "tpyo: true\n"...)
	}

	text = fmt.Appendf(text, `waves:
- {regions: [eu], gate: {errors: 0.5, allow_lockout: %[2]t}, soak: %[1]s}
- {regions: [us], gate: {errors: 0.5, allow_lockout: %[2]t}}
- {regions: [ap], gate: {errors: 0.5, allow_lockout: %[2]t}, soak: %[1]s}
%[3]sregions:
`, s.soak, d.allowLockout, d.more)
	for i, c := range s.clusters {
		if strings.HasSuffix(c.name, "-1") {
			text = fmt.Appendf(text, "- name: %s\n  clusters:\n", c.region())
		}

		addresses := ""
		if d.balanced && i == 0 {
			addresses = `, core: ["core-eu.example.com:7000"]`
		}
		text = fmt.Appendf(text, "  - {name: %s, domain: %[1]s.example.com, voters: %d, min: %d, max: %d, processes: {edge: {env: {LOCAL: local-%d}}}%s}\n",
			c.name, len(c.voters), d.bounds[i].min, d.bounds[i].max, d.in(c.name).local, addresses)
	}

	s.drafts[string(text)] = d
	return text
}

// A folder is what the rendered files of a cluster ask for.
type folder struct {
	edge       service
	bounds     bounds
	event      int
	core       coreTemplate
	controller int // image
	release    int // that has rendered it
}

type coreTemplate struct {
	image    int
	onDelete bool // pods are replaced only when they are deleted
}

var (
	imagePattern   = regexp.MustCompile(`@sha256:(\d+)`)
	originPattern  = regexp.MustCompile(`origin-(\d+)`)
	localPattern   = regexp.MustCompile(`local-(\d+)`)
	minPattern     = regexp.MustCompile(`minReplicas: (\d+)`)
	maxPattern     = regexp.MustCompile(`maxReplicas: (\d+)`)
	eventPattern   = regexp.MustCompile(`size: (\d+)`)
	releasePattern = regexp.MustCompile(`release (\d+)`)
)

// number returns the first number that a pattern finds; 0 if there is none.
func number(pattern *regexp.Regexp, text []byte) (n int) {
	if match := pattern.FindSubmatch(text); match != nil {
		n, _ = strconv.Atoi(string(match[1]))
	}
	return n
}

func (c *simulatedCluster) region() string { return c.name[:2] }

func (c *simulatedCluster) file(name string) string {
	return render.Dir(c.region(), c.name) + "/" + name
}

func readCoreTemplate(objects []byte) coreTemplate {
	return coreTemplate{image: number(imagePattern, objects), onDelete: strings.Contains(string(objects), "type: OnDelete")}
}

// folder reads a cluster's files at a commit, without the code under test.
func (s *simulation) folder(commit string, c *simulatedCluster) folder {
	if f, ok := s.folders[commit+c.name]; ok {
		return f
	}

	read := func(name string) []byte {
		text, _ := s.remote.Clone.File(commit, c.file(name)) // only one cluster has a controller
		return text
	}
	edge := read("edge/objects.yaml")
	f := folder{
		edge:       service{number(imagePattern, edge), number(originPattern, edge), number(localPattern, edge), strings.Contains(string(edge), "- typo")},
		bounds:     bounds{number(minPattern, edge), number(maxPattern, edge)},
		event:      number(eventPattern, read("predictor/objects.yaml")),
		core:       readCoreTemplate(read("core/objects.yaml")),
		controller: number(imagePattern, read("controller/objects.yaml")),
		release:    number(releasePattern, read("flux-system/gotk-components.yaml")),
	}
	s.folders[commit+c.name] = f
	return f
}

// draftAt returns the fleet file of a commit.
func (s *simulation) draftAt(commit string) draft {
	text, err := s.remote.Clone.File(commit, rollout.FleetFile)
	s.check(err)
	d, ok := s.drafts[string(text)]
	if !ok {
		s.Fatalf("nobody has written this fleet file:\n%s", text)
	}
	return d
}

func (s *simulation) wanted() draft { return s.draftAt(s.remote.Head("main")) }

// components stands for all that releases render differently.
func (s *simulation) components() render.Components {
	text := fmt.Appendf(nil, "# release %d\n", s.release)
	return render.Components{Usual: text, Images: text}
}

// fault returns why a service does not work in a cluster; empty if it does.
func (s *simulation) fault(v service, cluster string) (fault string) {
	if strings.Contains(s.faults[v.image], "@"+cluster) {
		fault = s.faults[v.image]
	}
	if v.lockout {
		return cmp.Or(fault, "lockout")
	}
	return fault
}
