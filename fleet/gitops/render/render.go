// Package render turns a fleet file into the files of the repository that
// Flux reads. It is pure: the same fleet file gives the same bytes.
//
// Each cluster has its own folder with everything that it runs; folders share
// nothing. So a commit changes a cluster only if it changes files in the cluster's
// folder, and a version moves from region to region folder by folder.
//
//	clusters/REGION/CLUSTER/flux-system/   Flux itself, and what it reads
//	clusters/REGION/CLUSTER/barrage.yaml   the parts, in their order
//	clusters/REGION/CLUSTER/PART/          base, core, edge, federation, predictor, controller, backup, extra
package render

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/kustomize/kyaml/resid"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/fleet/manifests"
)

// Files are paths of the repository and their contents.
type Files map[string][]byte

// Dir is the folder of a cluster.
func Dir(region, cluster string) string { return path.Join("clusters", region, cluster) }

// Components is Flux's own manifest, gotk-components.yaml. Usual is for every
// cluster. Images also has the controllers that look for new images, which at most
// one cluster runs.
type Components struct{ Usual, Images []byte }

// Render makes the files of all clusters.
func Render(f *spec.Fleet, components Components) (Files, error) {
	files := Files{}
	patched := map[string]bool{}
	for _, c := range clusters(f) {
		c.files = files
		c.patchMatchedInFleet = patched
		if err := c.render(components); err != nil {
			return nil, fmt.Errorf("render cluster %s: %w", c.spec.Name, err)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(patched)) {
		if !patched[key] && !f.Partial {
			return nil, f.Errorf(key, "no object matches the patch; barrage fleet render shows the kinds and names, in clusters/REGION/CLUSTER/PART/objects.yaml, and a patch of Flux must name its kind or controller")
		}
	}
	return files, nil
}

// Emptied returns the folder of a cluster that has left the fleet. It keeps Flux and the
// namespace, so Flux prunes the other parts. Without a folder, Flux would only report an error.
func Emptied(f *spec.Fleet, name string, components Components) (Files, error) {
	quiet := *f
	quiet.Flux.Images = false
	quiet.Flux.Alerts = ""
	quiet.Secrets.Decryption = ""

	c := &cluster{fleet: &quiet, emptied: true, files: Files{}, patchMatchedInFleet: map[string]bool{}}
	c.region, c.spec = f.Cluster(name)
	if err := c.flux([]component{c.base()}, components.Usual); err != nil {
		return nil, err
	}
	return c.files, c.build(c.base())
}

func clusters(f *spec.Fleet) (list []*cluster) {
	for _, c := range f.Clusters() {
		region, _ := f.Cluster(c.Name)
		list = append(list, &cluster{fleet: f, region: region, spec: c, directPorts: map[string][]int{}})
	}
	return list
}

// object is a Kubernetes object, or a part of one.
type object = map[string]any

type list = []any

// cluster renders one cluster.
type cluster struct {
	fleet  *spec.Fleet
	region *spec.Region
	spec   *spec.Cluster
	files  Files

	emptied bool // it has left the fleet

	patchMatchedInFleet map[string]bool // whether a patch of the user has matched an object, by its key
	matchedPatchKeys    []string        // the keys of the patches that have matched in this cluster
	renderedIDs         []resid.ResId   // of the objects rendered so far

	holders     []holder         // the processes that have requested a certificate so far
	directPorts map[string][]int // the ports without the mesh's TLS, by part
	mistake     error            // an error in the fleet file, found while a part was put together
}

func (c *cluster) render(components Components) error {
	core, err := c.core()
	if err != nil {
		return fmt.Errorf("core: %w", err)
	}

	parts := []component{c.base(), core, c.edge()}
	if c.fleet.Federation.Replicas > 0 {
		parts = append(parts, c.federation())
	}
	if c.fleet.Predictor.Mode != spec.Off {
		parts = append(parts, c.predictor())
	}
	if c.fleet.Controller.Cluster == c.spec.Name {
		parts = append(parts, c.controller())
	}

	if c.fleet.Options.ServiceMonitor {
		p, err := c.monitoring(parts[1:]) // all but base run processes
		if err != nil {
			return err
		}
		parts = append(parts, p)
	}

	if c.takesBackups() {
		parts = append(parts, c.backup())
	}

	// These two come last, because they use the ports and certificates that the other parts have recorded.
	if c.fleet.Options.Istio {
		parts = append(parts, c.istio())
	}
	if c.fleet.Secrets.Certificates == spec.ByJob {
		parts = append(parts, c.renewal())
	}

	if c.mistake != nil {
		return c.mistake
	}

	for _, p := range parts {
		if err := c.build(p); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}

	if len(c.fleet.Objects)+len(c.spec.Objects) > 0 {
		p, err := c.writeUserObjects()
		if err != nil {
			return err
		}
		parts = append(parts, p)
	}

	if c.watchesImages() {
		return c.flux(parts, components.Images)
	}
	return c.flux(parts, components.Usual)
}

// FleetAnnotation has the fleet's name, on its namespace.
const FleetAnnotation = "barrage.im/fleet"

// base is the namespace and the policies for everything in it.
func (c *cluster) base() component {
	p := component{name: "base", outside: c.controllerAccess()}
	meta := object{"name": c.fleet.Namespace, "annotations": object{FleetAnnotation: c.fleet.Name}}

	labels := object{}
	if c.fleet.Options.Sidecars() {
		labels["istio-injection"] = "enabled"
	}
	for _, gate := range c.fleet.ReadinessGates(c.spec) {
		labels[gate] = "enabled"
	}
	meta["labels"] = labels

	p.patches = append(p.patches, patch{"Namespace", "barrage", object{"apiVersion": "v1", "kind": "Namespace", "metadata": meta}})
	return p
}

// A component is a base of the manifests with patches and additional objects.
type component struct {
	name          string
	objects       []object          // in addition to the base
	patches       []patch           // of the base
	outside       []object          // in other namespaces
	separateFiles map[string]object // in separate files, by name
	after         []string          // parts that must be ready first
}

type patch struct {
	kind, name string
	body       object
}

// build completes a base, and writes the part's folder.
func (c *cluster) build(p component) error {
	// Kustomize runs on a copy of the base in memory.
	mem := filesys.MakeFsInMemory()
	err := fs.WalkDir(manifests.Bases, p.name, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := manifests.Bases.ReadFile(name)
		if err != nil {
			return err
		}
		return mem.WriteFile(path.Join("/bases", name), b)
	})
	if err != nil {
		return err
	}

	kustomization := object{
		"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization", "namespace": c.fleet.Namespace,
		"resources": list{"../bases/" + p.name},
		"images":    list{object{"name": "barrage", "newName": c.fleet.Version.Image, "digest": c.fleet.Version.Digest}},
		// Kubernetes refuses any change to a StatefulSet's claim templates, so they must keep these labels.
		"labels": list{object{"includeTemplates": true, "includeVolumeClaimTemplates": true, "pairs": object{
			"barrage.im/region": c.region.Name, "barrage.im/cluster": c.spec.Name,
		}}},
	}

	if len(p.objects) > 0 {
		if err := mem.WriteFile(workDir+"/objects.yaml", appendObjects(nil, p.objects)); err != nil {
			return err
		}
		kustomization["resources"] = append(kustomization["resources"].(list), "objects.yaml")
	}

	var patches list
	for i, basePatch := range p.patches {
		file := fmt.Sprintf("patch-%d.yaml", i)
		if err := mem.WriteFile(workDir+"/"+file, text(basePatch.body)); err != nil {
			return err
		}
		patches = append(patches, object{"path": file, "target": object{"kind": basePatch.kind, "name": basePatch.name}, "options": object{"allowNameChange": true}})
	}
	if c.fleet.Flux.Pull != "" {
		add := object{"op": "add", "path": "/spec/template/spec/imagePullSecrets", "value": list{object{"name": c.fleet.Flux.Pull}}}
		patches = append(patches, object{"patch": string(text(list{add})), "target": object{"kind": "Deployment|StatefulSet"}})
	}
	if len(patches) > 0 {
		kustomization["patches"] = patches
	}

	built, err := builds.build(mem, kustomization)
	if err != nil {
		return err
	}
	c.renderedIDs = append(c.renderedIDs, built.ids...)
	return c.write(p, appendObjects([]byte(built.yaml), p.outside))
}

// write applies the user's patches to a part's objects, and writes its folder.
func (c *cluster) write(p component, objects []byte) error {
	patched, err := c.applyPatches(objects, func(string, spec.Patch) bool { return true })
	if err != nil {
		return err
	}
	objects, config, err := nameConfig(p.name, objects, patched)
	if err != nil {
		return err
	}

	beside := c.previousConfigs(p.name, config)
	maps.Copy(beside, p.separateFiles)

	dir := path.Join(Dir(c.region.Name, c.spec.Name), p.name)
	c.files[path.Join(dir, "objects.yaml")] = objects
	names := list{"objects.yaml"}
	for _, name := range slices.Sorted(maps.Keys(beside)) {
		c.files[path.Join(dir, name)] = text(beside[name])
		names = append(names, name)
	}
	c.put(path.Join(dir, "kustomization.yaml"), kustomizeFile(names...))
	return nil
}

// kustomizeFile is the content of a kustomization.yaml.
func kustomizeFile(resources ...any) object {
	return object{"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization", "resources": resources}
}

// appendObjects appends objects to a YAML stream, which may be empty.
func appendObjects(stream []byte, objects []object) []byte {
	for _, o := range objects {
		if len(stream) > 0 {
			stream = append(stream, "---\n"...)
		}
		stream = append(stream, text(o)...)
	}
	return stream
}

// addresses returns the addresses of the core nodes: first those in this cluster,
// then those in its region, then the others.
func (c *cluster) addresses() (out []string) {
	nodes := c.fleet.Nodes()
	distance := func(n spec.Node) int {
		switch {
		case n.Cluster == c.spec.Name:
			return 0
		case n.Region == c.region.Name:
			return 1
		}
		return 2
	}

	slices.SortStableFunc(nodes, func(a, b spec.Node) int { return distance(a) - distance(b) })

	for _, n := range nodes {
		address := n.Address
		if n.Cluster == c.spec.Name { // inside the cluster, through the Service
			address = fmt.Sprintf("%s.core.%s.svc:%d", n.Name, c.fleet.Namespace, spec.CorePort)
		}
		out = append(out, address)
	}
	return out
}
