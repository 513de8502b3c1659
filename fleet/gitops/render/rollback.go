package render

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	"sigs.k8s.io/yaml"
)

// KeepConfigs is for a rollback from the newer files to the old ones. Pods of the newer version need their
// ConfigMaps until they are replaced, so it returns the files to write on top of the old ones, by path,
// that keep those ConfigMaps. Rendering the old fleet file again leaves these edits in place.
func KeepConfigs(old, newer map[string][]byte) (map[string][]byte, error) {
	edits := Files{}
	for name, stream := range newer {
		dir := path.Dir(name)
		isBarragePart := path.Base(name) == "objects.yaml" && path.Base(dir) != "extra"
		if !isBarragePart || old[name] == nil || bytes.Equal(old[name], stream) {
			continue
		}

		config, err := mountedConfig(stream)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		if config == nil {
			continue
		}

		// The newer ConfigMap goes in front of those that the old files keep.
		kept := [][]byte{text(config)}
		for i := 1; i <= keptConfigs; i++ {
			if previous := old[path.Join(dir, previousFile(i))]; previous != nil {
				kept = append(kept, previous)
			}
		}

		// Nothing needs to be added if the old files already have a ConfigMap of this name.
		oldDocuments := bytes.Join(slices.Concat(kept[1:], [][]byte{old[name]}), []byte(separator))
		existing, err := findConfig(oldDocuments, lookUp(config, "metadata.name"))
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", dir, err)
		}
		if existing != nil {
			continue
		}

		for i, content := range kept[:min(len(kept), keptConfigs)] {
			if err := addResource(edits, old, path.Join(dir, previousFile(i+1)), content); err != nil {
				return nil, err
			}
		}
	}
	return edits, nil
}

// mountedConfig returns the ConfigMap with the settings of a part's pods; nil if there is none.
func mountedConfig(stream []byte) (object, error) {
	// With an empty name, only the workloads are parsed.
	p, err := parsePart("", stream)
	if err != nil {
		return nil, err
	}

	for _, i := range slices.Sorted(maps.Keys(p.parsed)) {
		volumes, _ := lookUp(p.parsed[i], "spec.template.spec.volumes").(list)
		if at := slices.IndexFunc(volumes, func(v any) bool { return lookUp(v, "name") == "config" }); at >= 0 {
			return findConfig(stream, lookUp(volumes[at], "configMap.name"))
		}
	}
	return nil, nil
}

func findConfig(stream []byte, name any) (object, error) {
	p, err := parsePart(fmt.Sprint(name), stream)
	return p.config, err
}

// PauseCoreUpdates returns edits that switch the StatefulSets in dir, a core folder, to the update strategy OnDelete.
// Kubernetes then restarts no pod by itself, but a deleted pod gets the restored template. Flux does not wait
// for such a StatefulSet, so it applies the parts that depend on core.
//
// restored has the files that the rollback returns to. The file that pins the level is kept from currentFiles.
func PauseCoreUpdates(dir string, restored, currentFiles map[string][]byte) (map[string][]byte, error) {
	name := path.Join(dir, "objects.yaml")
	pin := path.Join(dir, levelPinFile)
	p, err := parsePart("", restored[name])
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}

	for i, o := range p.parsed {
		if spec, ok := o["spec"].(object); ok && o["kind"] == "StatefulSet" {
			spec["updateStrategy"] = object{"type": "OnDelete"}
			p.documents[i] = bytes.TrimSuffix(text(o), []byte("\n"))
		}
	}

	edits := Files{name: p.stream()}
	if currentFiles[pin] != nil {
		err = addResource(edits, restored, pin, currentFiles[pin])
	}
	return edits, err
}

// addResource adds a file to edits, and lists it in the kustomization.yaml beside it.
func addResource(edits, files Files, name string, content []byte) error {
	index := path.Join(path.Dir(name), "kustomization.yaml")
	before, edited := edits[index]
	if !edited {
		before = files[index]
	}

	var kustomization object
	if err := yaml.Unmarshal(before, &kustomization); err != nil || kustomization == nil {
		return fmt.Errorf("read %s: %w", index, cmp.Or(err, fs.ErrNotExist))
	}

	resources, _ := kustomization["resources"].(list)
	if !slices.Contains(resources, any(path.Base(name))) {
		resources = append(resources, path.Base(name))
		slices.SortFunc(resources, func(a, b any) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	}
	kustomization["resources"] = resources

	edits[name] = content
	edits[index] = text(kustomization)
	return nil
}
