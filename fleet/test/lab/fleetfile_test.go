//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/kustomize/kyaml/yaml"

	"github.com/barrage-im/barrage/fleet/test/lab/balancer"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// small makes a fleet fit into the lab.
const small = `
git: {interval: 5s}
flux: {registry: "` + plan.Registry + `/fluxcd", timeout: 1m}
core: {storage: 1GiB, cpu: 50m, memory: 512MiB}
edge: {cpu: 50m, memory: 256MiB, drain: 5s}
`

// gate has long timeouts, because three regions and their control planes share two processors.
const gate = "gate: {errors: 0.5, latency: 3s, reconnects: 50, canary: true}"

// perAddress is how many connections each edge of ap accepts from one address.
const perAddress = 16

var threeWaves = fmt.Sprintf("waves: [{regions: [eu], soak: 10s, %[1]s}, {regions: [us], soak: 5s, %[1]s}, {regions: [ap], %[1]s}]", gate)

// inTheLab has short waves, the settings for the lab's balancers, and what later sections need.
var inTheLab = threeWaves + fmt.Sprintf(`
flux: {webhook: fleet-webhook}
controller: {manage_nodes: true}
services: {edge: {annotations: {%s: "true"}}}
edge: {config: {proxy: {protocol: true, trusted: [10.200.1.254/32, 10.200.2.254/32, 10.200.3.254/32]}}}
objects: [{apiVersion: v1, kind: ConfigMap, metadata: {name: dropped, namespace: barrage}}]
regions:
  - name: ap
    clusters:
      - name: ap-1
        services: {edge-api: {type: LoadBalancer}}
        processes: {edge: {config: {limits: {per_address: %d}}}}
`, balancer.ProxyProtocol, perAddress)

func version(tag, digest string) string {
	return fmt.Sprintf("version:\n  tag: %s\n  digest: %s", tag, digest)
}

// printed returns the YAML in a section of the fleet guide.
func (f *fleet) printed(section string) string {
	f.t.Helper()
	_, text, _ := strings.Cut(f.text(fleetGuide), "# "+section+"\n")
	text, _, _ = strings.Cut(text, "\n##")
	_, text, _ = strings.Cut(text, "```yaml\n")
	text, _, found := strings.Cut(text, "```")
	if !found {
		f.t.Fatalf("the guide has no section %q with YAML", section)
	}
	return text
}

func (f *fleet) text(file string) string {
	f.t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		f.t.Fatal(err)
	}
	return string(b)
}

// edit makes the reader's changes to the fleet file.
func (f *fleet) edit(file string) { f.rewrite(file, file, f.changes...) }

// variant returns the path of a changed copy of the fleet file.
func (f *fleet) variant(change string) string {
	file := filepath.Join(f.t.TempDir(), "fleet.yaml")
	f.rewrite(filepath.Join(f.where(), "fleet/fleet.yaml"), file, change)
	return file
}

func (f *fleet) rewrite(from, to string, changes ...string) {
	f.t.Helper()
	parse := func(text string) *yaml.RNode {
		node, err := yaml.Parse(text)
		if err != nil {
			f.t.Fatalf("%v\n%s", err, text)
		}
		return node
	}
	fleetFile := parse(f.names.Replace(f.text(from)))
	for _, change := range changes {
		merge(fleetFile, parse(change))
	}
	if err := yaml.WriteFile(fleetFile, to); err != nil {
		f.t.Fatal(err)
	}
}

// merge joins maps by key, and lists by their items' names; "$patch: delete" removes an item. It replaces
// all other values. Comments behind scalars stay, because Flux finds the version by them.
func merge(into, change *yaml.RNode) {
	have, items := into.YNode(), change.Content()
	name := func(item *yaml.Node) string {
		s, _ := yaml.NewRNode(item).GetString("name") // empty if it has none
		return s
	}
	switch {
	case have.Kind == yaml.MappingNode:
		for pair := range slices.Chunk(items, 2) {
			if field := into.Field(pair[0].Value); field != nil {
				merge(field.Value, yaml.NewRNode(pair[1]))
			} else {
				have.Content = append(have.Content, pair...)
			}
		}
	case have.Kind == yaml.SequenceNode && len(items) > 0 && name(items[0]) != "":
		for _, item := range items {
			same := func(n *yaml.Node) bool { return name(n) == name(item) }
			switch i := slices.IndexFunc(have.Content, same); {
			case yaml.NewRNode(item).Field("$patch") != nil:
				have.Content = slices.DeleteFunc(have.Content, same)
			case i < 0:
				have.Content = append(have.Content, item)
			default:
				merge(yaml.NewRNode(have.Content[i]), yaml.NewRNode(item))
			}
		}
	default:
		change.YNode().LineComment = have.LineComment
		*have = *change.YNode()
	}
}
