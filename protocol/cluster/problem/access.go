package problem

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Edges differ during every rolling change, so a difference is a problem only if it lasts.
const (
	// settledAfter is the time without a restart or a new value after which a rolling change has stopped.
	settledAfter = 2 * time.Minute
	// maxRollingChange is how long a difference may last while edges keep starting, as they do with an autoscaler.
	maxRollingChange = time.Hour
	// maxSlowChange is how long regions may differ in a rollout in waves, and edges in the keys that they have fetched.
	maxSlowChange = 12 * time.Hour
)

// addAccessSettings reports the lasting differences between edges, and the policies that edges cannot enforce. They are
// problems of the whole cluster, because clients move between edges.
func (l *list) addAccessSettings(st *rpc.ClusterStatusResponse) {
	edges := access.Edges(st)
	for _, d := range disagreements(edges) {
		if d.lasts(st.GetState()) {
			l.add("", "", EdgesDiffer.About(d.setting, "%s", d))
		}
	}

	if text, age := uncompared(edges); age >= maxSlowChange {
		l.add("", "", EdgesDiffer.About("release", "%s", text))
	}

	lacking := map[string][]access.Edge{} // by setting
	patterns := map[string][]string{}
	for _, edge := range edges {
		for setting, asking := range edge.Set.Unenforced(st.GetState().GetPolicies()) {
			lacking[setting] = append(lacking[setting], edge)
			patterns[setting] = asking
		}
	}
	for setting, edges := range lacking {
		l.add("", "", PolicyNotEnforced.About(setting, "the policy for %s needs %s, which is not set on %s", strings.Join(patterns[setting], ", "), setting, access.Names(edges)))
	}
}

// changes describes the differences between edges that a rolling change can explain, and an open key rotation.
func changes(st *rpc.ClusterStatusResponse) (texts []string) {
	edges := access.Edges(st)
	for _, d := range disagreements(edges) {
		if !d.lasts(st.GetState()) {
			texts = append(texts, d.String())
		}
	}

	if text, age := uncompared(edges); text != "" && age < maxSlowChange {
		texts = append(texts, text)
	}

	if oldKeys, newKey := access.RotationUsage(edges); len(newKey.Fingerprints) > 0 {
		texts = append(texts, fmt.Sprintf("a rotation of the token key is open: the old key %s; the new key %s; "+
			"end it with barrage serve rotate-key --finish", oldKeys, newKey))
	}
	if slices.ContainsFunc(edges, func(edge access.Edge) bool { return len(edge.Set[access.ConsoleRotation]) > 0 }) {
		texts = append(texts, "a rotation of the console's key is open, so old links still work; end it with barrage serve rotate-key --console --finish")
	}
	if slices.ContainsFunc(edges, func(edge access.Edge) bool { return len(edge.Set[access.TrustedCAs]) > 1 }) {
		texts = append(texts, "the CA is being replaced, so the old one still works; run barrage serve replace-ca on every core machine, first with the new CA, and then with --finish")
	}
	return texts
}

// uncompared describes the edges of an older release, if they run beside edges that report. Such an edge may lack any
// check, and a core machine of that release follows no key rotation. age is the uptime of the oldest edge that reports.
func uncompared(edges []access.Edge) (text string, age time.Duration) {
	var tooOld []access.Edge
	var ages []time.Duration
	for _, edge := range edges {
		if edge.TooOld {
			tooOld = append(tooOld, edge)
		}
		ages = slices.AppendSeq(ages, maps.Values(edge.Ages))
	}

	if len(tooOld) == 0 || len(ages) == 0 {
		return "", 0
	}
	text = fmt.Sprintf("the keys and checks of %s cannot be compared, because an older release does not report them; finish the upgrade", access.Names(tooOld))
	return text, slices.Max(ages)
}

// A disagreement is a setting in which edges differ.
type disagreement struct {
	setting string
	groups  [][]access.Edge // the edges of a group agree; there are at least two groups
}

// disagreements returns the settings in which edges differ, sorted by name.
func disagreements(edges []access.Edge) (all []disagreement) {
	groups := map[string][][]access.Edge{} // by setting
	for _, edge := range edges {
		for setting, values := range edge.Set.Compared() {
			own := access.Set{setting: values}
			i := slices.IndexFunc(groups[setting], func(group []access.Edge) bool { return len(own.Compare(group[0].Set)) == 0 })
			if i < 0 {
				groups[setting] = append(groups[setting], []access.Edge{edge})
			} else {
				groups[setting][i] = append(groups[setting][i], edge)
			}
		}
	}

	for _, setting := range slices.Sorted(maps.Keys(groups)) {
		if len(groups[setting]) > 1 {
			all = append(all, disagreement{setting, groups[setting]})
		}
	}
	return all
}

func (d disagreement) String() string {
	var parts []string
	for _, group := range d.groups {
		parts = append(parts, access.Describe(group[0].Set[d.setting])+" on "+access.Names(group))
	}
	return fmt.Sprintf("edges differ in %s: %s", d.setting, strings.Join(parts, "; "))
}

// lasts reports whether the disagreement is too old for a rolling change.
func (d disagreement) lasts(state *rpc.ControlState) bool {
	var groupAges, edgeAges []time.Duration
	for _, group := range d.groups {
		var oldest time.Duration
		for _, edge := range group {
			oldest = max(oldest, edge.Ages[d.setting])
			edgeAges = append(edgeAges, edge.Ages[d.setting])
		}
		groupAges = append(groupAges, oldest)
	}

	// The disagreement began when the second group appeared.
	slices.Sort(groupAges)
	age := groupAges[len(groupAges)-2]

	// Machines of "barrage serve" are not changed in waves.
	mayBeWave := len(state.GetMachines()) == 0 && !d.splitsRegion()
	if mayBeWave || d.setting == access.FetchedKeys {
		return age >= maxSlowChange
	}
	return age >= maxRollingChange || slices.Min(edgeAges) >= settledAfter
}

// splitsRegion reports whether edges of one region disagree.
func (d disagreement) splitsRegion() bool {
	groupOf := map[string]int{} // by region
	for i, group := range d.groups {
		for _, edge := range group {
			if other, seen := groupOf[edge.Region]; seen && other != i {
				return true
			}
			groupOf[edge.Region] = i
		}
	}
	return false
}
