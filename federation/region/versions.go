package region

import (
	"cmp"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Versions is what a region's processes say that they run.
type Versions struct {
	Name    string         `json:"name"`
	Wave    int            `json:"wave,omitempty" doc:"its place in rollouts, from 1; absent: it is in no wave"`
	Nodes   []VersionCount `json:"nodes"`
	Edges   []VersionCount `json:"edges"`
	Rollout string         `json:"rollout,omitempty" doc:"why a core node here pins the level: a rollout has reached the region, and has not ended"`
}

// A VersionCount is the number of processes with one version.
type VersionCount struct {
	Version string `json:"version" doc:"empty: they do not answer, or are edges of 0.3.0 or older"`
	Count   int    `json:"count"`
}

// Versions returns the regions in the order of waves, which has a line of regions for each wave.
// For example, "us\neu sa" puts us in wave 1, and eu and sa in wave 2.
// A region that is in a wave is listed even if nothing runs there.
func (v *View) Versions(nodes []*rpc.NodeStatus, edges []EdgeActivity, waves string) []Versions {
	list := []Versions{}
	add := func(name string, wave int) {
		if !slices.ContainsFunc(list, func(o Versions) bool { return o.Name == name }) {
			versions := cmp.Or(v.Region(name), &Region{Name: name}).versions(nodes, edges)
			versions.Wave = wave
			list = append(list, versions)
		}
	}

	for i, line := range strings.Split(strings.TrimSpace(waves), "\n") {
		for name := range strings.FieldsSeq(strings.ReplaceAll(line, ",", " ")) {
			add(name, i+1)
		}
	}
	for _, r := range v.Regions {
		add(r.Name, 0)
	}
	return list
}

func (r *Region) versions(nodes []*rpc.NodeStatus, edges []EdgeActivity) Versions {
	out := Versions{Name: r.Name, Nodes: []VersionCount{}, Edges: []VersionCount{}}
	for _, n := range r.Nodes {
		var status *rpc.NodeStatus // a silent node may have another version by now
		if i := slices.IndexFunc(nodes, func(s *rpc.NodeStatus) bool { return s.GetNode().GetId() == n.ID }); i >= 0 {
			status = nodes[i]
		}
		out.Nodes = countVersion(out.Nodes, status.GetNode().GetVersion())
		out.Rollout = cmp.Or(out.Rollout, status.GetHoldsLevel())
	}

	reported := map[string]bool{}
	for _, e := range edges {
		if e.Region == r.Name {
			out.Edges = countVersion(out.Edges, e.Version)
			reported[e.Name] = true
		}
	}
	for _, e := range r.Edges {
		if !reported[e.Name] {
			out.Edges = countVersion(out.Edges, "")
		}
	}
	return out
}

// countVersion adds a process to sorted counts.
func countVersion(counts []VersionCount, version string) []VersionCount {
	i, found := slices.BinarySearchFunc(counts, version, func(c VersionCount, v string) int { return cmp.Compare(c.Version, v) })
	if !found {
		counts = slices.Insert(counts, i, VersionCount{Version: version})
	}
	counts[i].Count++
	return counts
}
