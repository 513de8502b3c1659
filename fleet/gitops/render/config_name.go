package render

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
)

// Annotations of pods.
const (
	ConfigAnnotation   = "barrage.im/config"   // hash of the settings whose change restarts the pod
	TemplateAnnotation = "barrage.im/template" // hash of the whole template of a core pod
)

// keptConfigs is how many earlier ConfigMaps a part keeps for pods that are not replaced yet. With
// two, the working one outlasts a failed change and a failed correction.
const keptConfigs = 2

// PreviousConfig begins the names of the files with those ConfigMaps. They sort newest first.
const PreviousConfig = "previous-"

func previousFile(n int) string { return fmt.Sprint(PreviousConfig, n, ".yaml") }

const separator = "\n---\n"

var configOrWorkload = regexp.MustCompile(`(?m)^kind: (ConfigMap|Deployment|StatefulSet)$`)

// A configuredComponent contains the YAML documents of a part, such as core or edge. Only its workloads and the
// ConfigMap with its settings are parsed.
type configuredComponent struct {
	documents [][]byte
	parsed    map[int]object // by index in documents
	config    object         // the ConfigMap that parsePart was asked for; nil if there is none
	hash      any            // its pods' ConfigAnnotation
}

// parsePart splits a YAML stream, and parses its Deployments, its StatefulSets and the ConfigMap called configName.
func parsePart(configName string, stream []byte) (configuredComponent, error) {
	p := configuredComponent{documents: bytes.Split(bytes.TrimSuffix(stream, []byte("\n")), []byte(separator)), parsed: map[int]object{}}
	for i, document := range p.documents {
		if !configOrWorkload.Match(document) {
			continue
		}

		o, err := ParseObject(append(bytes.Clone(document), '\n'))
		if err != nil {
			return p, err
		}
		if o["kind"] != "ConfigMap" {
			p.parsed[i] = o
			p.hash = podAnnotations(o)[ConfigAnnotation]
		} else if lookUp(o, "metadata.name") == configName {
			p.parsed[i] = o
			p.config = o
		}
	}
	return p, nil
}

func (p configuredComponent) stream() []byte {
	return append(bytes.Join(p.documents, []byte(separator)), '\n')
}

func podAnnotations(workload object) object {
	annotations, _ := lookUp(workload, "spec.template.metadata.annotations").(object)
	return annotations
}

// nameConfig adds the hash of its settings to the name of a part's ConfigMap, so that old pods never
// read new settings. It runs after the user's patches, because they refer to the name without a hash.
// unpatched and stream are the part's YAML before and after those patches. It returns the new
// stream and the new name, which is empty if the part has no settings.
func nameConfig(part string, unpatched, stream []byte) (named []byte, name string, err error) {
	p, err := parsePart(part, stream)
	original := p
	if err == nil && !bytes.Equal(unpatched, stream) {
		original, err = parsePart(part, unpatched)
	}
	if err != nil || p.config == nil || original.hash == nil {
		return stream, "", err
	}

	// The pods' hash was computed before the patches, so the name also covers the files that those changed.
	before, _ := original.config["data"].(object)
	after, _ := p.config["data"].(object)
	patchedFiles := maps.Clone(after)
	maps.DeleteFunc(patchedFiles, func(file string, content any) bool { return content == before[file] })
	podsShareFile := after[part+".yaml"] != nil // otherwise each pod has its own file
	name = part + "-" + shortHash(original.hash, podsShareFile, patchedFiles, p.config["binaryData"])
	p.config["metadata"].(object)["name"] = name

	// Point the workloads to the new name.
	for i, o := range p.parsed {
		renameConfig(o["spec"], part, name)
		if annotations := podAnnotations(o); o["kind"] == "StatefulSet" && annotations != nil {
			annotations[TemplateAnnotation] = shortHash(lookUp(o, "spec.template"))
		}
		p.documents[i] = bytes.TrimSuffix(text(o), []byte("\n"))
	}
	return p.stream(), name, nil
}

// renameConfig changes the references of volumes and variables to a ConfigMap.
func renameConfig(v any, from, to string) {
	switch v := v.(type) {
	case list:
		for _, item := range v {
			renameConfig(item, from, to)
		}
	case object:
		for key, field := range v {
			if ref, _ := field.(object); ref["name"] == from && (key == "configMap" || key == "configMapRef" || key == "configMapKeyRef") {
				ref["name"] = to
			}
			renameConfig(field, from, to)
		}
	}
}

// previousConfigs returns the ConfigMaps that a part keeps beside the current one, by file.
func (c *cluster) previousConfigs(part, current string) map[string]object {
	kept := map[string]object{}
	for _, o := range c.spec.Configs[part] {
		if current != "" && lookUp(o, "metadata.name") != current && len(kept) < keptConfigs {
			kept[previousFile(len(kept)+1)] = o
		}
	}
	return kept
}
