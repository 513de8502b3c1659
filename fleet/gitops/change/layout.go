package change

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// A Layout describes what a set of rendered files runs in each cluster. It is read from the objects, so it
// includes patches, and does not depend on the release that rendered them. Its keys are the names of the clusters.
type Layout map[string]*folder

// A folder is what the rendered files of one cluster contain.
type folder struct {
	region, dir      string
	objects          map[string]object     // by KIND/NAME
	configs          map[string][]object   // the ConfigMaps of each part, such as core or edge, newest first
	sets             []*appsv1.StatefulSet // of core nodes, voters first
	nodes            []spec.Node
	voters, learners int
	storage          int64             // size of each core node's volume, in bytes
	fixed            map[string]string // values that cannot simply change, by their key in the fleet file
}

type object = map[string]any

const (
	coreFile    = "/core/objects.yaml"
	backupClaim = "PersistentVolumeClaim/backups"
)

// Read returns the layout of rendered files.
func Read(files render.Files) (Layout, error) {
	l := Layout{}
	for _, name := range sortedKeys(files) {
		dir, ok := strings.CutSuffix(name, coreFile)
		// A cluster's folder is clusters/REGION/CLUSTER.
		if !ok || strings.Count(dir, "/") != 2 {
			continue
		}

		f := &folder{region: path.Base(path.Dir(dir)), dir: dir, objects: map[string]object{}, fixed: map[string]string{}}
		if err := f.read(files); err != nil {
			return nil, fmt.Errorf("read %s: %w; restore the folder from Git's history", dir, err)
		}

		if other := l[path.Base(dir)]; other != nil {
			return nil, fmt.Errorf("%s and %s are folders of one cluster; delete the one that its Flux does not read", dir, other.dir)
		}
		l[path.Base(dir)] = f
	}
	return l, nil
}

// IsEmptied reports whether a file belongs to a cluster that has left the fleet.
func IsEmptied(files render.Files, name string) bool {
	parts := strings.Split(name, "/")
	dir := path.Join(parts[:min(3, len(parts))]...) // clusters/REGION/CLUSTER
	return files[dir+"/barrage.yaml"] != nil && files[dir+coreFile] == nil
}

// read fills in the folder from the objects in its rendered files.
func (f *folder) read(files render.Files) error {
	cluster := path.Base(f.dir)
	workloads := map[string]object{} // by part, which is the name of the subfolder
	for _, name := range sortedKeys(within(files, f.dir)) {
		if base := path.Base(name); base != "objects.yaml" && base != "gotk-sync.yaml" {
			continue
		}

		for doc := range bytes.SplitSeq(files[name], []byte("\n---\n")) {
			o, err := render.ParseObject(slices.Concat(doc, []byte("\n")))
			if err != nil {
				return err
			}

			id := text(o, "kind") + "/" + text(o, "metadata", "name")
			f.objects[id] = o
			if o["kind"] == "Deployment" || o["kind"] == "StatefulSet" {
				workloads[path.Base(path.Dir(name))] = o
			}

			switch {
			case id == "StatefulSet/core-"+cluster, id == "StatefulSet/learner-"+cluster:
				set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: new(int32(1))}}
				if err := yaml.Unmarshal(doc, set); err != nil {
					return err
				}
				f.sets = append(f.sets, set)
			case o["kind"] == "GitRepository" && path.Base(name) == "gotk-sync.yaml":
				f.fixed["git.url"] = text(o, "spec", "url")
				f.fixed["git.branch"] = text(o, "spec", "ref", "branch")
				f.fixed["flux.existing"] = fmt.Sprint(text(o, "metadata", "name") != spec.FluxSystem)
				f.fixed["flux.namespace"] = text(o, "metadata", "namespace")
			}
		}
	}

	// Sorting by name puts the voters (core-*) before the learners (learner-*).
	slices.SortFunc(f.sets, func(a, b *appsv1.StatefulSet) int { return cmp.Compare(a.Name, b.Name) })
	for _, set := range f.sets {
		if err := f.readSet(set); err != nil {
			return err
		}
	}

	if name := text(f.objects["Namespace/"+f.fixed["namespace"]], "metadata", "annotations", render.FleetAnnotation); name != "" {
		f.fixed["name"] = name
	}
	return f.readConfigs(files, workloads)
}

// readSet adds the core nodes of a StatefulSet to the folder, and records their fixed settings.
func (f *folder) readSet(set *appsv1.StatefulSet) error {
	f.fixed["namespace"] = set.Namespace
	if f.storage == 0 {
		f.storage, f.fixed["core.storage_class"] = Disk(set)
	}

	configMap := f.config(f.objects["StatefulSet/"+set.Name])
	for i := range *cmp.Or(set.Spec.Replicas, new(int32(1))) {
		n := spec.Node{Name: fmt.Sprint(set.Name, "-", i), Region: f.region, Cluster: path.Base(f.dir)}
		nodeConfig := text(configMap, "data", n.Name+".yaml")
		var conf object
		if err := yaml.Unmarshal([]byte(cmp.Or(nodeConfig, text(configMap, "data", "core.yaml"))), &conf); err != nil {
			return err
		}

		n.Address = strings.ReplaceAll(setting(set, conf, "advertise"), "$(POD_NAME)", n.Name)
		n.Balanced = nodeConfig != "" // only a node with its own address has its own file
		n.Votes = setting(set, conf, "learner") != "true"
		if n.Votes {
			f.voters++
		} else {
			f.learners++
		}
		f.nodes = append(f.nodes, n)

		// The remaining settings are read only from the cluster's first node.
		if len(f.nodes) > 1 {
			continue
		}
		for _, key := range []string{"shards", "survive", "home", "bootstrap_node", "data", "region"} {
			f.fixed["core."+key] = setting(set, conf, key)
		}
	}
	return nil
}

// Disk returns the bytes and the class of the volumes that a StatefulSet of core nodes requests.
func Disk(set *appsv1.StatefulSet) (size int64, class string) {
	for _, claim := range set.Spec.VolumeClaimTemplates {
		if claim.Name == "data" {
			return claim.Spec.Resources.Requests.Storage().Value(), *cmp.Or(claim.Spec.StorageClassName, new(""))
		}
	}
	return 0, ""
}

// setting returns the value that a core node uses: from a flag, a variable or its file.
func setting(set *appsv1.StatefulSet, conf object, key string) string {
	value := text(conf, key)
	for _, c := range set.Spec.Template.Spec.Containers {
		if c.Name != "core" {
			continue
		}

		for _, e := range c.Env {
			if e.Name == config.Variable(key) {
				value = e.Value
			}
		}

		// A flag has the form --key=value, --key value, or just --learner.
		for i, arg := range c.Args {
			switch flag, flagValue, hasValue := strings.Cut(arg, "="); {
			case flag != "--"+strings.ReplaceAll(key, "_", "-"):
				// This is another flag.
			case hasValue:
				value = flagValue
			case key == "learner":
				value = "true"
			case i+1 < len(c.Args):
				value = c.Args[i+1]
			}
		}
	}
	return value
}

// KeepSelectors makes a fleet file render the selectors that its StatefulSets already have, and
// the ConfigMaps that its pods may still use.
func (l Layout) KeepSelectors(f *spec.Fleet) {
	for name, have := range l {
		_, c := f.Cluster(name)
		if c == nil {
			continue
		}

		c.Configs = have.configs
		if have.learners > 0 {
			c.LabelLearners = at(have.objects["StatefulSet/learner-"+name], "spec", "selector", "matchLabels", render.LearnerLabel) != nil
		}
	}
}

// SameShape reports whether two layouts have the same core nodes and disks.
func (l Layout) SameShape(other Layout) bool {
	return maps.EqualFunc(l, other, func(a, b *folder) bool {
		return a.voters == b.voters && a.learners == b.learners && a.storage == b.storage
	})
}

// Fits reports whether a fleet file has the layout's core nodes and disks.
func (l Layout) Fits(f *spec.Fleet) bool {
	other := Layout{}
	for _, c := range f.Clusters() {
		other[c.Name] = &folder{voters: c.Voters, learners: c.Learner, storage: int64(f.Core.Storage)}
	}
	return l.SameShape(other)
}

// without returns the core nodes that another layout lacks.
func (l Layout) without(other Layout) []spec.Node {
	return slices.DeleteFunc(l.nodes(), func(n spec.Node) bool { return other.has(n.Name) })
}

func (l Layout) nodes() (all []spec.Node) {
	for _, name := range sortedKeys(l) {
		all = append(all, l[name].nodes...)
	}
	return all
}

// node returns the zero Node if there is none of this name.
func (l Layout) node(name string) spec.Node {
	for _, n := range l.nodes() {
		if n.Name == name {
			return n
		}
	}
	return spec.Node{}
}

func (l Layout) has(node string) bool { return l.node(node).Name != "" }

// within returns the files that are below one of the directories.
func within(files render.Files, dirs ...string) render.Files {
	in := maps.Clone(files)
	maps.DeleteFunc(in, func(name string, _ []byte) bool {
		return !slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(name, dir+"/") })
	})
	return in
}

// at returns a nested field of an object; nil if there is none.
func at(v any, keys ...string) any {
	for _, key := range keys {
		o, _ := v.(object)
		v = o[key]
	}
	return v
}

// text returns a nested field as a string; empty if there is none.
func text(v any, keys ...string) string {
	v = at(v, keys...)
	if v == nil {
		return ""
	}
	return fmt.Sprint(v)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func names(nodes []spec.Node) string {
	var list []string
	for _, n := range nodes {
		list = append(list, n.Name)
	}
	return strings.Join(list, ", ")
}
