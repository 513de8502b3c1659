package cmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// A comparison compares rendered files with the files in a directory. Its paths are
// relative to the repository, and sorted.
type comparison struct {
	dir                   string
	rendered              render.Files
	existing              render.Files
	added, changed, stale []string        // stale files exist in dir, but are no longer rendered
	intruding             []string        // not written by Barrage, but in the folder of one of the fleet's clusters
	unrelated             []string        // not written by Barrage, and in other folders; they are left alone
	refused               change.Refusals // why the rendered files must not replace the existing ones
}

// readFolders reads all files below dir/clusters. That folder need not exist.
func readFolders(dir string) (render.Files, error) {
	existing := render.Files{}
	root := filepath.Join(dir, "clusters")
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) && name == root {
			return filepath.SkipDir
		}
		if err != nil || d.IsDir() {
			return err
		}

		rel, err := filepath.Rel(dir, name)
		if err != nil {
			return err
		}
		rel = filepath.ToSlash(rel)
		if !d.Type().IsRegular() {
			return fmt.Errorf("%s is not a regular file; %s", rel, ownRepository)
		}
		existing[rel], err = os.ReadFile(name)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the repository: %w", err)
	}
	return existing, nil
}

func compare(dir string, existing, rendered render.Files) *comparison {
	c := &comparison{dir: dir, rendered: rendered, existing: existing}
	for _, name := range slices.Sorted(maps.Keys(rendered)) {
		old, exists := c.existing[name]
		switch {
		case !exists:
			c.added = append(c.added, name)
		case !bytes.Equal(old, rendered[name]):
			c.changed = append(c.changed, name)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(c.existing)) {
		content, isRendered := rendered[name]
		index := clusterFolder(name) + "/barrage.yaml" // every folder that was rendered has one
		switch {
		case isRendered && (existing[index] != nil || bytes.Equal(content, existing[name])):
			// It is ours, and stays.
		case existing[index] == nil && rendered[index] == nil:
			c.unrelated = append(c.unrelated, name)
		case existing[index] == nil || !renderedName.MatchString(name):
			c.intruding = append(c.intruding, name)
		default:
			c.stale = append(c.stale, name)
		}
	}
	return c
}

const ownRepository = "give the fleet a repository of its own, or use barrage fleet bootstrap, which keeps its manifests on a separate branch"

// renderedName matches the files that any release has rendered.
var renderedName = regexp.MustCompile(`^clusters/[^/]+/[^/]+/(barrage|kustomization|flux-system/gotk-(components|sync)|` +
	`(flux-system|base|core|edge|federation|predictor|controller|monitoring|backup|istio|certificates|extra)/(kustomization|objects|rollout|previous-\d+))\.yaml$`)

// clusterFolder returns clusters/REGION/CLUSTER for a file below it.
func clusterFolder(name string) string {
	parts := strings.Split(name, "/")
	return strings.Join(parts[:min(3, len(parts))], "/")
}

// changedFlux returns the folders of the clusters that gain or lose a Flux of their own.
func (c *comparison) changedFlux() (dirs []string) {
	for _, name := range slices.Concat(c.added, c.stale) {
		// Flux's components also come and go with a whole cluster. If gotk-sync.yaml has only changed, the cluster stays.
		dir, ok := strings.CutSuffix(name, "/flux-system/gotk-components.yaml")
		if ok && slices.Contains(c.changed, dir+"/flux-system/gotk-sync.yaml") {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// write makes the directory equal to the rendered files. Each file is replaced as a
// whole, so no file is ever half written.
func (c *comparison) write() error {
	for _, name := range slices.Concat(c.added, c.changed) {
		path := filepath.Join(c.dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := durable.Write(path, 0o644, c.rendered[name]); err != nil {
			return err
		}
	}

	for _, name := range c.stale {
		if err := os.Remove(filepath.Join(c.dir, filepath.FromSlash(name))); err != nil {
			return err
		}
	}
	return nil
}

// maxDiff limits the lines that are shown for one file, because Flux's components are
// long.
const maxDiff = 200

// show prints a unified diff.
func (c *comparison) show(w io.Writer) error {
	all := slices.Concat(c.added, c.changed, c.stale)
	slices.Sort(all)

	for _, name := range all {
		from, to := "a/"+name, "b/"+name
		if c.existing[name] == nil {
			from = "/dev/null"
		}
		if c.rendered[name] == nil {
			to = "/dev/null"
		}

		lines := strings.SplitAfter(udiff.Unified(from, to, string(c.existing[name]), string(c.rendered[name])), "\n")
		if len(lines) > maxDiff {
			lines = append(lines[:maxDiff:maxDiff], fmt.Sprintf("… %d more lines of %s\n", len(lines)-maxDiff, name))
		}
		if _, err := io.WriteString(w, strings.Join(lines, "")); err != nil {
			return err
		}
	}

	_, err := fmt.Fprintf(w, "%d files new, %d changed, %d not rendered any more\n", len(c.added), len(c.changed), len(c.stale))
	return err
}

// view returns the names of the files that differ, for JSON.
func (c *comparison) view() map[string][]string {
	return map[string][]string{"new": append([]string{}, c.added...), "changed": append([]string{}, c.changed...), "removed": append([]string{}, c.stale...)}
}
