package change

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// A Refusal says why a change is not made, and how to get there instead.
type Refusal struct {
	Key    string `json:"key"`
	Cause  string `json:"cause"`
	Remedy string `json:"remedy"`
}

// Refusals are the error of a fleet file that is refused.
type Refusals []Refusal

func (all Refusals) Error() string {
	lines := []string{"the change is refused"}
	for _, r := range all {
		lines = append(lines, fmt.Sprintf("  %s: %s; %s", r.Key, r.Cause, r.Remedy))
	}
	return strings.Join(lines, "\n")
}

func (all *Refusals) addf(key, remedy, format string, args ...any) {
	if r := (Refusal{key, fmt.Sprintf(format, args...), remedy}); !slices.Contains(*all, r) {
		*all = append(*all, r)
	}
}

// fixed refuses another value of a key that cannot change.
func (all *Refusals) fixed(key, was, is string) {
	if r := rules[key]; was != is {
		all.addf(key, r.remedy, "%q cannot become %q: %s", was, is, r.effect)
	}
}

// ForRender returns why made must not simply replace the files of a running fleet.
func ForRender(have Layout, f *spec.Fleet, made render.Files) (Refusals, error) {
	want, err := Read(made)
	if err != nil || len(have) == 0 {
		return nil, err
	}
	// A move to another repository is made with render.
	all := slices.DeleteFunc(refusals(have, want, f), func(r Refusal) bool { return strings.HasPrefix(r.Key, "git.") })
	all.placement(have, want, f, nil)
	for _, name := range sorted(want) {
		all.sameFlux(have[name], want[name])
	}
	if slices.ContainsFunc(all, func(r Refusal) bool { return r.Key == "patches" }) {
		return all, nil // a rollout would refuse it too
	}
	const remedy = "use barrage fleet rollout, which does that"
	if gone := have.without(want); len(gone) > 0 {
		all.addf("regions", remedy, "core must remove its members %s before their pods stop", names(gone))
	}
	if added := want.without(have); len(added) > 0 {
		all.addf("regions", remedy, "%s must join with empty volumes, and while no other node restarts", names(added))
	}
	if have.home() != want.home() && (want.home() != "" || f.Region(have.home()) != nil) {
		all.addf("core.home", remedy, "core must be told its new home")
	}
	if len(growing(have, want)) > 0 {
		all.addf("core.storage", remedy, "the volumes must be enlarged first, and their StatefulSets replaced")
	}
	return all, nil
}

// refusals returns what is wrong with a change, as far as the files show it.
func refusals(have, want Layout, f *spec.Fleet) (all Refusals) {
	for _, name := range sorted(want) {
		was, is := have[name], want[name]
		all.keepsData(was, is)
		_, c := f.Cluster(name)
		if (is.voters != c.Voters || is.learners != c.Learner) && (was == nil || !slices.Equal(was.nodes, is.nodes)) {
			all.addf("patches", "set the cluster's voters and learners instead", "a patch changes the core nodes of %s", name)
			continue
		}
		keys := []string{"name", "namespace", "git.url", "git.branch"}
		if was != nil {
			keys = append(keys, "core.storage_class")
			all.fixed("regions.name", was.fixed["core.region"], is.fixed["core.region"])
			all.immutable(was, is)
		} else if len(have) > 0 {
			was = have[sorted(have)[0]]
		} else {
			continue
		}
		for _, key := range keys {
			if value, known := was.fixed[key]; known {
				all.fixed(key, value, is.fixed[key])
			}
		}
	}
	all.addresses(have, want)
	all.nodeServices(have, want)
	return all
}

// sameFlux is for clusters that cannot be asked which Flux applies the fleet.
func (all *Refusals) sameFlux(was, is *folder) {
	for _, key := range []string{"flux.existing", "flux.namespace"} {
		if was != nil && is != nil {
			all.fixed(key, was.fixed[key], is.fixed[key])
		}
	}
}

// placement compares the keys that only count when core is created. actual is what core
// itself says; without it, the earlier files have to do.
func (all *Refusals) placement(have, want Layout, f *spec.Fleet, actual map[string]string) {
	for _, name := range sorted(want) {
		if len(want[name].nodes) == 0 {
			continue // a patch has removed them, and with them these keys
		}
		was := actual
		if was == nil {
			was = cmp.Or(have[name], have[sorted(have)[0]]).fixed
		}
		all.fixed("core.shards", was["core.shards"], want[name].fixed["core.shards"])
		if !slices.ContainsFunc(f.Placements, func(p spec.Placement) bool { return p.Name == spec.DefaultPlacement }) {
			all.fixed("core.survive", was["core.survive"], want[name].fixed["core.survive"])
		}
	}
}

// addresses allows a node another address only while the old one keeps working.
func (all *Refusals) addresses(have, want Layout) {
	const key = "regions.clusters.core"
	for _, was := range have.nodes() {
		is := want.node(was.Name)
		switch to := want[was.Cluster]; {
		case to != nil && len(to.nodes) > 0 && is.Name == "" && to.nodes[0].Balanced != was.Balanced:
			all.addf(key, "use two rollouts", "%s changes its addresses and loses nodes", was.Cluster)
		case is.Name == "" || is.Address == was.Address:
		case was.Balanced:
			all.addf(key, "list the voters first, and keep each node's address; "+rules[key].remedy, "%s would move from %s to %s: %s", was.Name, was.Address, is.Address, rules[key].effect)
		case !is.Balanced && len(have) > 1 && to.fixed["namespace"] == have[was.Cluster].fixed["namespace"]:
			all.fixed("regions.clusters.domain", was.Address, is.Address)
		}
		for _, n := range want.without(have) {
			if n.Address == was.Address && is.Name == "" {
				all.addf(key, "give it another address", "%s joins while %s still has the address %s", n.Name, was.Name, n.Address)
			}
		}
	}
}

// immutable refuses what Kubernetes would refuse, or what takes a node from its data.
func (all *Refusals) immutable(was, is *folder) {
	if was.fixed["core.data"] != is.fixed["core.data"] {
		all.addf("patches", "remove the patch", "core nodes would start without their data in %s", was.fixed["core.data"])
	}
	for _, id := range sorted(is.objects) {
		a, b := at(was.objects[id], "spec"), at(is.objects[id], "spec")
		if a == nil {
			continue
		}
		kind, name, _ := strings.Cut(id, "/")
		remedy := replaceCluster
		if id == backupClaim { // claims outlast the removal of their cluster
			remedy = "keep it, or " + ownClaim
		} else if kind == "PersistentVolumeClaim" {
			remedy = "keep it, or use a claim with another name"
		}
		for _, field := range map[string][]string{
			"Deployment": {"selector"}, "StatefulSet": {"selector", "serviceName", "podManagementPolicy", "ordinals"},
			"PersistentVolumeClaim": {"storageClassName", "accessModes"},
		}[kind] {
			if !reflect.DeepEqual(at(a, field), at(b, field)) {
				all.addf(id, remedy, "its %s cannot change while it is in use", field)
			}
		}
		if otherClass(was.objects[id], is.objects[id]) && !slices.ContainsFunc(was.nodes, func(n spec.Node) bool { return n.Name == name }) {
			all.addf("services", "drain the region, roll out type: ClusterIP, and then the new class", "Kubernetes refuses another class for %s", id)
		}
		if from, to := requested(a), requested(b); to < from {
			all.addf(id, remedy, "a volume cannot shrink from %s to %s", size(from), size(to))
		}
	}
	if is.storage < was.storage {
		all.addf("core.storage", "keep the size, or "+newFleet, "volumes cannot shrink from %s to %s", size(was.storage), size(is.storage))
	}
	for _, a := range was.sets {
		for _, b := range is.sets {
			b = b.DeepCopy()
			from, to := a.Spec.VolumeClaimTemplates, b.Spec.VolumeClaimTemplates
			if a.Name != b.Name || was.fixed["core.storage_class"] != is.fixed["core.storage_class"] {
				continue
			}
			if was.storage != is.storage && len(from) > 0 && len(to) > 0 {
				to[0].Spec.Resources = from[0].Spec.Resources
			}
			if !reflect.DeepEqual(from, to) {
				all.addf("patches", replaceCluster, "Kubernetes refuses other volumeClaimTemplates for %s", a.Name)
			}
		}
	}
}

// keepsData refuses files with which Flux or Kubernetes could delete data. was may be nil.
func (all *Refusals) keepsData(was, is *folder) {
	exposed := func(o object) bool {
		retention := at(o, "spec", "persistentVolumeClaimRetentionPolicy")
		return render.StoresData(text(o, "kind")) && text(o, "metadata", "annotations", render.PruneAnnotation) != "disabled" ||
			text(retention, "whenDeleted") == "Delete" || text(retention, "whenScaled") == "Delete"
	}
	for _, id := range sorted(is.objects) {
		if exposed(is.objects[id]) {
			all.addf("patches", "keep prune: disabled and the retention policy Retain", "the data of %s could be deleted", id)
		}
	}
	if was == nil || was.fixed["namespace"] != is.fixed["namespace"] {
		return
	}
	for _, id := range sorted(was.objects) {
		if exposed(was.objects[id]) && is.objects[id] == nil {
			all.addf("objects", "keep it for one more rollout, which protects it", "Flux would delete %s with its data", id)
		}
	}
}

// retained refuses a claim for backups that does not fit the one that the cluster has kept.
func (all *Refusals) retained(cluster string, old Claim, want object) {
	const remedy = "set backup.claim: backups instead of backup.storage to use it as it is, or " + ownClaim
	switch to, class := requested(want["spec"]), text(want, "spec", "storageClassName"); {
	case class != "" && class != old.Class:
		all.addf("backup.storage", remedy, "%s still has the claim backups, whose class %q cannot become %q", cluster, old.Class, class)
	case to < old.Requested:
		all.addf("backup.storage", remedy, "%s still has the claim backups, which cannot shrink from %s to %s", cluster, size(old.Requested), size(to))
	case to > old.Requested && old.Fixed != "":
		all.addf("backup.storage", remedy, "%s still has the claim backups, which cannot grow: %s", cluster, old.Fixed)
	}
}

// growing returns the clusters that get larger disks.
func growing(have, want Layout) []string {
	return slices.DeleteFunc(sorted(have), func(name string) bool { return want[name] == nil || want[name].storage <= have[name].storage })
}

func requested(claimSpec any) int64 {
	q, _ := resource.ParseQuantity(text(claimSpec, "resources", "requests", "storage")) // zero for other kinds
	return q.Value()
}

func size(bytes int64) string { return resource.NewQuantity(bytes, resource.BinarySI).String() }
