package render

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/api/resmap"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/kustomize/kyaml/resid"
)

// workDir is the folder in memory in which Kustomize runs.
const workDir = "/part"

// kustomize runs Kustomize with k as the kustomization.yaml.
func kustomize(mem filesys.FileSystem, k object) (resmap.ResMap, error) {
	if err := mem.WriteFile(workDir+"/kustomization.yaml", text(k)); err != nil {
		return nil, err
	}
	return krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(mem, workDir)
}

// Build returns the objects that Flux would apply for a folder of rendered files, in their order.
func Build(files Files, dir string) (objects []map[string]any, err error) {
	mem := filesys.MakeFsInMemory()
	for name, content := range files {
		if inDir, ok := strings.CutPrefix(name, dir+"/"); ok {
			if err := mem.WriteFile(workDir+"/"+inDir, content); err != nil {
				return nil, err
			}
		}
	}

	built, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(mem, workDir)
	if err != nil {
		return nil, fmt.Errorf("build %s: %w", dir, err)
	}
	for _, resource := range built.Resources() {
		o, err := resource.Map()
		if err != nil {
			return nil, err
		}
		objects = append(objects, o)
	}
	return objects, nil
}

// maxCachedBuilds is enough for two versions of a fleet of 60 clusters. A build has about 10 KB.
const maxCachedBuilds = 1024

// A buildCache keeps the output of Kustomize by the hash of its whole input. Kustomize takes
// nearly all the time of Render, and plans and rollouts render a fleet many times with few changes.
type buildCache struct {
	mu      sync.Mutex // guards outputs
	outputs map[string]buildOutput
}

// A buildOutput is shared, and must not be changed.
type buildOutput struct {
	yaml string
	ids  []resid.ResId
}

var builds = buildCache{outputs: map[string]buildOutput{}}

// build returns the output of kustomize.
func (c *buildCache) build(mem filesys.FileSystem, k object) (buildOutput, error) {
	key, err := hashInput(mem, k)
	if err != nil {
		return buildOutput{}, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if out, ok := c.outputs[key]; ok {
		return out, nil
	}

	built, err := kustomize(mem, k)
	if err != nil {
		return buildOutput{}, err
	}
	yaml, err := built.AsYaml()
	if err != nil {
		return buildOutput{}, err
	}

	if len(c.outputs) >= maxCachedBuilds {
		clear(c.outputs)
	}
	c.outputs[key] = buildOutput{string(yaml), slices.Clip(built.AllIds())}
	return c.outputs[key], nil
}

func hashInput(mem filesys.FileSystem, k object) (string, error) {
	hash := sha256.New()
	hash.Write(text(k))
	err := mem.Walk("/", func(name string, info fs.FileInfo, err error) error { // in lexical order
		if err != nil || info.IsDir() {
			return err
		}
		content, err := mem.ReadFile(name)
		fmt.Fprintf(hash, "\x00%s\x00%d\x00%s", name, len(content), content)
		return err
	})
	return string(hash.Sum(nil)), err
}
