package render

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// Capacity is the part of a cluster's settings that may change without waves.
type Capacity struct {
	Min, Max int    // of the edges' autoscaler
	Events   string // the predictor's file of announced events; empty: the cluster has no predictor
}

// Raises are changes of capacity, by the folder of the cluster. A zero field means no change.
//
// They are edits of rendered files, not a new rendering. During a rollout or a rollback, the folders
// come from different fleet files, and perhaps from different releases, and all of that must stay.
type Raises map[string]Capacity

// RaisesFor returns what a fleet file adds to the capacity of rendered files. running is the fleet file of
// the last healthy rollout, or nil. A value that a patch of either file sets is left to the waves.
func RaisesFor(files Files, running, wanted *spec.Fleet) (Raises, error) {
	have, err := readCapacities(files)
	if err != nil {
		return nil, err
	}
	want := map[string]Capacity{}
	for _, c := range clusters(wanted) {
		want[Dir(c.region.Name, c.spec.Name)] = Capacity{Min: c.spec.Min, Max: c.spec.Max, Events: c.eventsText()}
	}

	for _, f := range []*spec.Fleet{running, wanted} {
		if f == nil || !hasPatches(f) || len(raises(have, want)) == 0 {
			continue
		}
		if err := dropPatched(want, f.WithCapacityOf(wanted)); err != nil {
			return nil, err
		}
	}
	return raises(have, want), nil
}

func hasPatches(f *spec.Fleet) bool {
	return len(f.Patches) > 0 || slices.ContainsFunc(f.Clusters(), func(c *spec.Cluster) bool { return len(c.Patches) > 0 })
}

// dropPatched clears the values of want that do not reach the rendered files of f.
func dropPatched(want map[string]Capacity, f *spec.Fleet) error {
	files, err := Render(f, Components{})
	if err != nil {
		return err
	}
	rendered, err := readCapacities(files)

	for dir, c := range want {
		if rendered[dir].Min != c.Min {
			c.Min = 0
		}
		if rendered[dir].Max != c.Max {
			c.Max = 0
		}
		if rendered[dir].Events != c.Events {
			c.Events = ""
		}
		want[dir] = c
	}
	return err
}

// RaisesBetween returns what a commit has added to the capacity.
func RaisesBetween(before, after Files) (Raises, error) {
	have, errBefore := readCapacities(before)
	want, errAfter := readCapacities(after)
	return raises(have, want), cmp.Or(errBefore, errAfter)
}

// raises returns the higher bounds and the other events of want.
func raises(have, want map[string]Capacity) Raises {
	found := Raises{}
	for dir, old := range have {
		var raise Capacity
		if want[dir].Max > old.Max {
			raise.Max = want[dir].Max
		}
		// Kubernetes refuses a minimum above the maximum, which a patch may keep low.
		if minimum := min(want[dir].Min, max(old.Max, raise.Max)); minimum > old.Min {
			raise.Min = minimum
		}
		if old.Events != "" && want[dir].Events != old.Events {
			raise.Events = want[dir].Events
		}

		if raise != (Capacity{}) {
			found[dir] = raise
		}
	}
	return found
}

// Lines describes the raise of each cluster, such as "ap-1: max 40".
func (r Raises) Lines() (lines []string) {
	for _, dir := range slices.Sorted(maps.Keys(r)) {
		var changes []string
		if r[dir].Min > 0 {
			changes = append(changes, fmt.Sprint("min ", r[dir].Min))
		}
		if r[dir].Max > 0 {
			changes = append(changes, fmt.Sprint("max ", r[dir].Max))
		}
		if r[dir].Events != "" {
			changes = append(changes, "announced events")
		}
		lines = append(lines, path.Base(dir)+": "+strings.Join(changes, ", "))
	}
	return lines
}

// Apply returns a copy of files that has the raises. It never lowers a bound.
func (r Raises) Apply(files Files) (Files, error) {
	before, err := readCapacities(files)
	if err != nil {
		return nil, err
	}

	files = maps.Clone(files)
	after := maps.Clone(before)
	for dir, raise := range raises(before, r) {
		c := Capacity{Min: cmp.Or(raise.Min, before[dir].Min), Max: cmp.Or(raise.Max, before[dir].Max)}
		after[dir] = c

		if raise.Min+raise.Max > 0 {
			err = cmp.Or(err, editObjects(files, dir, "edge", scalerKinds, func(o object) bool { return setBounds(o, c) }))
		}
		if raise.Events != "" {
			err = cmp.Or(err, editObjects(files, dir, "predictor", []string{"ConfigMap"}, func(o object) bool { return setEvents(o, raise.Events) }))
		}
	}

	// A cluster's share of an event follows from the maximums of all clusters in its region.
	for dir := range before {
		if oldShare, newShare := eventsShare(before, dir), eventsShare(after, dir); oldShare != newShare {
			err = cmp.Or(err, editObjects(files, dir, "predictor", []string{"Deployment"}, func(o object) bool { return setShare(o, oldShare, newShare) }))
		}
	}
	return files, err
}

var scalerKinds = []string{"HorizontalPodAutoscaler", "ScaledObject"}

// readCapacities returns the capacity of each cluster that has an autoscaler, by its folder.
func readCapacities(files Files) (map[string]Capacity, error) {
	found := map[string]Capacity{}
	for name := range files {
		dir, ok := strings.CutSuffix(name, "/edge/objects.yaml")
		if !ok {
			continue
		}

		var c Capacity
		errScaler := editObjects(files, dir, "edge", scalerKinds, func(o object) bool {
			minKey, maxKey, _ := scalerKeys(o)
			c.Min = integer(lookUp(o, "spec."+minKey))
			c.Max = integer(lookUp(o, "spec."+maxKey))
			return false
		})
		errEvents := editObjects(files, dir, "predictor", []string{"ConfigMap"}, func(o object) bool {
			data, _ := o["data"].(object)
			if events, ok := data[eventsFile].(string); ok {
				c.Events = events
			}
			return false
		})
		if err := cmp.Or(errScaler, errEvents); err != nil {
			return nil, err
		}

		if c.Max > 0 {
			found[dir] = c
		}
	}
	return found, nil
}

// editObjects calls edit for the objects of some kinds in a part of a cluster, and stores those for which it returns true.
func editObjects(files Files, dir, part string, kinds []string, edit func(object) (changed bool)) error {
	name := path.Join(dir, part, "objects.yaml")
	p := configuredComponent{documents: bytes.Split(bytes.TrimSuffix(files[name], []byte("\n")), []byte(separator))}
	for i, document := range p.documents {
		hasKind := func(kind string) bool { return bytes.Contains(document, []byte("\nkind: "+kind+"\n")) }
		if !slices.ContainsFunc(kinds, hasKind) {
			continue
		}

		o, err := ParseObject(append(bytes.Clone(document), '\n'))
		if err != nil {
			return fmt.Errorf("read %s: %w", name, err)
		}
		if edit(o) {
			p.documents[i] = bytes.TrimSuffix(text(o), []byte("\n"))
			files[name] = p.stream()
		}
	}
	return nil
}

// scalerKeys returns the keys in the spec of an HPA or a ScaledObject.
func scalerKeys(scaler object) (minKey, maxKey, behaviourKey string) {
	if scaler["kind"] == "ScaledObject" {
		return "minReplicaCount", "maxReplicaCount", "advanced.horizontalPodAutoscalerConfig.behavior"
	}
	return "minReplicas", "maxReplicas", "behavior"
}

func setBounds(scaler object, c Capacity) bool {
	minKey, maxKey, behaviourKey := scalerKeys(scaler)
	settings, ok := scaler["spec"].(object)
	if !ok {
		return false
	}

	// If one step may go all the way to the maximum, it still may afterwards.
	policies, _ := lookUp(settings, behaviourKey+".scaleUp.policies").(list)
	for _, item := range policies {
		policy, _ := item.(object)
		if policy["type"] == "Pods" && integer(policy["periodSeconds"]) == forecastPeriodSeconds && policy["value"] == settings[maxKey] {
			policy["value"] = c.Max
		}
	}

	settings[minKey] = c.Min
	settings[maxKey] = c.Max
	return true
}

func setEvents(configMap object, events string) bool {
	data, _ := configMap["data"].(object)
	if data[eventsFile] == nil {
		return false
	}
	data[eventsFile] = events
	return true
}

// eventsShare returns a cluster's share of its region's edges, as the value of a variable.
func eventsShare(capacities map[string]Capacity, dir string) string {
	regionEdges := 0
	for other, c := range capacities {
		if path.Dir(other) == path.Dir(dir) {
			regionEdges += c.Max
		}
	}
	return fmt.Sprint(float64(capacities[dir].Max) / float64(regionEdges))
}

// setShare replaces the share of a predictor, unless the user has set another one.
func setShare(deployment object, oldShare, newShare string) (changed bool) {
	containers, _ := lookUp(deployment, "spec.template.spec.containers").(list)
	for _, container := range containers {
		variables, _ := lookUp(container, "env").(list)
		for _, item := range variables {
			if v, _ := item.(object); v["name"] == config.Variable(shareKey) && v["value"] == oldShare {
				v["value"] = newShare
				changed = true
			}
		}
	}
	return changed
}

// integer returns a number of a parsed object; 0 if it is none.
func integer(v any) int {
	number, _ := v.(float64)
	return int(number)
}
