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

// addf adds a refusal, unless it is already listed. format and args give its cause.
func (all *Refusals) addf(key, remedy, format string, args ...any) {
	r := Refusal{Key: key, Cause: fmt.Sprintf(format, args...), Remedy: remedy}
	if !slices.Contains(*all, r) {
		*all = append(*all, r)
	}
}

// checkUnchanged refuses another value of a key that cannot change.
func (all *Refusals) checkUnchanged(key, oldValue, newValue string) {
	if r := rules[key]; oldValue != newValue {
		all.addf(key, r.remedy, "%q cannot become %q: %s", oldValue, newValue, r.effect)
	}
}

// ForRender returns why newly rendered files must not simply replace those of a running fleet.
func ForRender(have Layout, f *spec.Fleet, files render.Files) (Refusals, error) {
	want, err := Read(files)
	if err != nil || len(have) == 0 {
		return nil, err
	}

	// Changes of git.* are allowed here, because "barrage fleet render" is how a fleet moves to another repository.
	all := slices.DeleteFunc(refusals(have, want, f), func(r Refusal) bool { return strings.HasPrefix(r.Key, "git.") })
	all.checkCreationKeys(have, want, f, nil)
	for _, name := range sortedKeys(want) {
		all.checkSameFlux(have[name], want[name])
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

	homeChanges := have.home() != want.home()
	hasNewHome := want.home() != ""
	oldHomeStays := f.Region(have.home()) != nil
	if homeChanges && (hasNewHome || oldHomeStays) {
		all.addf("core.home", remedy, "core must be told its new home")
	}
	if len(growing(have, want)) > 0 {
		all.addf("core.storage", remedy, "the volumes must be enlarged first, and their StatefulSets replaced")
	}
	return all, nil
}

// refusals returns what is wrong with a change, as far as the files show it.
func refusals(have, want Layout, f *spec.Fleet) (all Refusals) {
	for _, name := range sortedKeys(want) {
		oldFolder, newFolder := have[name], want[name]
		all.checkKeepsData(oldFolder, newFolder)

		_, c := f.Cluster(name)
		nodesPatched := newFolder.voters != c.Voters || newFolder.learners != c.Learner
		nodesChange := oldFolder == nil || !slices.Equal(oldFolder.nodes, newFolder.nodes)
		if nodesPatched && nodesChange {
			const remedy = "set the cluster's voters and learners instead"
			all.addf("patches", remedy, "a patch changes the core nodes of %s", name)
			continue
		}

		keys := []string{"name", "namespace", "git.url", "git.branch"}
		if oldFolder != nil {
			keys = append(keys, "core.storage_class")
			all.checkUnchanged("regions.name", oldFolder.fixed["core.region"], newFolder.fixed["core.region"])
			all.checkImmutable(oldFolder, newFolder)
		} else if len(have) > 0 {
			// A new cluster must agree with the existing ones.
			oldFolder = have[sortedKeys(have)[0]]
		} else {
			continue
		}

		for _, key := range keys {
			if value, known := oldFolder.fixed[key]; known {
				all.checkUnchanged(key, value, newFolder.fixed[key])
			}
		}
	}

	all.checkAddresses(have, want)
	all.checkNodeServices(have, want)
	return all
}

// checkSameFlux refuses a switch to another Flux installation, judging by the files alone. It is used
// for clusters that cannot be asked which Flux applies the fleet.
func (all *Refusals) checkSameFlux(oldFolder, newFolder *folder) {
	for _, key := range []string{"flux.existing", "flux.namespace"} {
		if oldFolder != nil && newFolder != nil {
			all.checkUnchanged(key, oldFolder.fixed[key], newFolder.fixed[key])
		}
	}
}

// checkCreationKeys refuses changes of the keys that take effect only when core is created. actual has the
// values that core itself reports. If it is nil, the values in the existing files are used.
func (all *Refusals) checkCreationKeys(have, want Layout, f *spec.Fleet, actual map[string]string) {
	for _, name := range sortedKeys(want) {
		if len(want[name].nodes) == 0 {
			continue // a patch has removed them, and with them these keys
		}

		current := actual
		if current == nil {
			current = cmp.Or(have[name], have[sortedKeys(have)[0]]).fixed
		}
		all.checkUnchanged("core.shards", current["core.shards"], want[name].fixed["core.shards"])

		// core.survive may change if the fleet file lists the default placement, because a rollout then updates that.
		isDefault := func(p spec.Placement) bool { return p.Name == spec.DefaultPlacement }
		if !slices.ContainsFunc(f.Placements, isDefault) {
			all.checkUnchanged("core.survive", current["core.survive"], want[name].fixed["core.survive"])
		}
	}
}

// checkAddresses allows a node another address only while the old one keeps working.
func (all *Refusals) checkAddresses(have, want Layout) {
	const key = "regions.clusters.core"
	for _, oldNode := range have.nodes() {
		newNode := want.node(oldNode.Name)
		nodeLeaves := newNode.Name == ""

		// A node is Balanced if its address is that of a Service of its own.
		newFolder := want[oldNode.Cluster]
		clusterKeepsNodes := newFolder != nil && len(newFolder.nodes) > 0
		addressingChanges := clusterKeepsNodes && newFolder.nodes[0].Balanced != oldNode.Balanced

		switch {
		case nodeLeaves && addressingChanges:
			all.addf(key, "use two rollouts", "%s changes its addresses and loses nodes", oldNode.Cluster)
		case nodeLeaves || newNode.Address == oldNode.Address:
			// No node moves to another address.
		case oldNode.Balanced:
			remedy := "list the voters first, and keep each node's address; " + rules[key].remedy
			all.addf(key, remedy, "%s would move from %s to %s: %s",
				oldNode.Name, oldNode.Address, newNode.Address, rules[key].effect)
		case !newNode.Balanced && len(have) > 1:
			// The address is the pod's DNS name. If its namespace is the same, the cluster's domain has changed.
			sameNamespace := newFolder.fixed["namespace"] == have[oldNode.Cluster].fixed["namespace"]
			if sameNamespace {
				all.checkUnchanged("regions.clusters.domain", oldNode.Address, newNode.Address)
			}
		}

		for _, joining := range want.without(have) {
			if nodeLeaves && joining.Address == oldNode.Address {
				all.addf(key, "give it another address", "%s joins while %s still has the address %s",
					joining.Name, oldNode.Name, joining.Address)
			}
		}
	}
}

// immutableFields are the fields of a spec that cannot change, by kind.
var immutableFields = map[string][]string{
	"Deployment":            {"selector"},
	"StatefulSet":           {"selector", "serviceName", "podManagementPolicy", "ordinals"},
	"PersistentVolumeClaim": {"storageClassName", "accessModes"},
}

// checkImmutable refuses changes that Kubernetes would reject, or that would start a node without its data.
func (all *Refusals) checkImmutable(oldFolder, newFolder *folder) {
	dataDir := oldFolder.fixed["core.data"]
	if newFolder.fixed["core.data"] != dataDir {
		all.addf("patches", "remove the patch", "core nodes would start without their data in %s", dataDir)
	}

	for _, id := range sortedKeys(newFolder.objects) {
		oldSpec, newSpec := at(oldFolder.objects[id], "spec"), at(newFolder.objects[id], "spec")
		if oldSpec == nil {
			continue
		}

		kind, name, _ := strings.Cut(id, "/")
		remedy := replaceCluster
		if id == backupClaim { // claims outlast the removal of their cluster
			remedy = "keep it, or " + ownClaim
		} else if kind == "PersistentVolumeClaim" {
			remedy = "keep it, or use a claim with another name"
		}
		for _, field := range immutableFields[kind] {
			if !reflect.DeepEqual(at(oldSpec, field), at(newSpec, field)) {
				all.addf(id, remedy, "its %s cannot change while it is in use", field)
			}
		}

		// Load balancers cannot change their class. Those of single core nodes are left to checkNodeServices.
		classChanges := otherClass(oldFolder.objects[id], newFolder.objects[id])
		isNodeService := slices.ContainsFunc(oldFolder.nodes, func(n spec.Node) bool { return n.Name == name })
		if classChanges && !isNodeService {
			const classRemedy = "drain the region, roll out type: ClusterIP, and then the new class"
			all.addf("services", classRemedy, "Kubernetes refuses another class for %s", id)
		}

		if from, to := requestedBytes(oldSpec), requestedBytes(newSpec); to < from {
			all.addf(id, remedy, "a volume cannot shrink from %s to %s", size(from), size(to))
		}
	}

	if newFolder.storage < oldFolder.storage {
		all.addf("core.storage", "keep the size, or "+newFleet,
			"volumes cannot shrink from %s to %s", size(oldFolder.storage), size(newFolder.storage))
	}

	all.checkClaimTemplates(oldFolder, newFolder)
}

// checkClaimTemplates refuses changes of a StatefulSet's claim templates, apart from their size.
func (all *Refusals) checkClaimTemplates(oldFolder, newFolder *folder) {
	if oldFolder.fixed["core.storage_class"] != newFolder.fixed["core.storage_class"] {
		return // that is refused already, under its own key
	}
	sizeChanges := oldFolder.storage != newFolder.storage

	for _, oldSet := range oldFolder.sets {
		for _, newSet := range newFolder.sets {
			if oldSet.Name != newSet.Name {
				continue
			}
			oldClaims := oldSet.Spec.VolumeClaimTemplates
			newClaims := newSet.DeepCopy().Spec.VolumeClaimTemplates

			// A rollout can change the size, so that difference is ignored.
			if sizeChanges && len(oldClaims) > 0 && len(newClaims) > 0 {
				newClaims[0].Spec.Resources = oldClaims[0].Spec.Resources
			}
			if !reflect.DeepEqual(oldClaims, newClaims) {
				all.addf("patches", replaceCluster, "Kubernetes refuses other volumeClaimTemplates for %s", oldSet.Name)
			}
		}
	}
}

// checkKeepsData refuses files with which Flux or Kubernetes could delete data. oldFolder may be nil.
func (all *Refusals) checkKeepsData(oldFolder, newFolder *folder) {
	canLoseData := func(o object) bool {
		pruneDisabled := text(o, "metadata", "annotations", render.PruneAnnotation) == "disabled"
		mayBePruned := render.StoresData(text(o, "kind")) && !pruneDisabled

		retention := at(o, "spec", "persistentVolumeClaimRetentionPolicy")
		deletesClaims := text(retention, "whenDeleted") == "Delete" || text(retention, "whenScaled") == "Delete"

		return mayBePruned || deletesClaims
	}

	for _, id := range sortedKeys(newFolder.objects) {
		if canLoseData(newFolder.objects[id]) {
			const remedy = "keep prune: disabled and the retention policy Retain"
			all.addf("patches", remedy, "the data of %s could be deleted", id)
		}
	}

	if oldFolder == nil || oldFolder.fixed["namespace"] != newFolder.fixed["namespace"] {
		return
	}
	for _, id := range sortedKeys(oldFolder.objects) {
		isRemoved := newFolder.objects[id] == nil
		if isRemoved && canLoseData(oldFolder.objects[id]) {
			const remedy = "keep it for one more rollout, which protects it"
			all.addf("objects", remedy, "Flux would delete %s with its data", id)
		}
	}
}

// checkRetainedClaim refuses a claim for backups that does not fit the one that the cluster has kept.
func (all *Refusals) checkRetainedClaim(cluster string, old Claim, want object) {
	const key = "backup.storage"
	const remedy = "set backup.claim: backups instead of backup.storage to use it as it is, or " + ownClaim
	wantedSize := requestedBytes(want["spec"])
	class := text(want, "spec", "storageClassName")

	switch {
	case class != "" && class != old.Class:
		all.addf(key, remedy, "%s still has the claim backups, whose class %q cannot become %q",
			cluster, old.Class, class)
	case wantedSize < old.Requested:
		all.addf(key, remedy, "%s still has the claim backups, which cannot shrink from %s to %s",
			cluster, size(old.Requested), size(wantedSize))
	case wantedSize > old.Requested && old.Fixed != "":
		all.addf(key, remedy, "%s still has the claim backups, which cannot grow: %s", cluster, old.Fixed)
	}
}

// growing returns the clusters that get larger disks.
func growing(have, want Layout) []string {
	return slices.DeleteFunc(sortedKeys(have), func(name string) bool {
		return want[name] == nil || want[name].storage <= have[name].storage
	})
}

func requestedBytes(claimSpec any) int64 {
	q, _ := resource.ParseQuantity(text(claimSpec, "resources", "requests", "storage")) // zero for other kinds
	return q.Value()
}

func size(bytes int64) string { return resource.NewQuantity(bytes, resource.BinarySI).String() }
