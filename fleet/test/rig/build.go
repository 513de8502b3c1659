package rig

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
)

var builds sync.Map // build tags → func() (string, error), each run once

// Binary is Build, but fails t on an error.
func Binary(t T, tags ...string) string {
	t.Helper()
	path, err := Build(tags...)
	must(t, err)
	return path
}

// Build returns the path of the working tree's barrage binary. It builds it once for each list of
// build tags. Without tags, it is the file that make has built, so it need not be linked again:
// bin/barrage-dev for a test that has the tag devonly, and otherwise bin/barrage.
func Build(tags ...string) (string, error) {
	once, _ := builds.LoadOrStore(strings.Join(tags, ","), sync.OnceValues(func() (string, error) { return build(tags) }))
	return once.(func() (string, error))()
}

// UseBinary makes Build without tags return an existing binary.
func UseBinary(path string) {
	builds.Store("", func() (string, error) { return path, nil })
}

func build(tags []string) (string, error) {
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/barrage-im/barrage").Output() //nolint:noctx // shared by all callers
	if err != nil {
		return "", fmt.Errorf("find the source of barrage (run this inside a clone): %w", err)
	}

	root := strings.TrimSpace(string(out))
	name := "barrage"
	if slices.Contains(ownTags(), "devonly") {
		name = "barrage-dev"
	}
	path := filepath.Join(root, "bin", strings.Join(append([]string{name}, tags...), "-"))

	// With the same tags as the test itself, the build reuses the packages that were compiled for it.
	// The race detector's tag for Pebble changes nothing without cgo, except that the file would be linked again.
	inherited := slices.DeleteFunc(ownTags(), func(tag string) bool { return tag == "pebblegozstd" })
	all := strings.Join(append(inherited, tags...), ",")
	cmd := exec.Command("go", "build", "-C", root, "-ldflags=-w", "-tags="+all, "-o", path, ".") //nolint:noctx // shared by all callers

	// The program ships without cgo and without experiments. Under the race detector, the build would inherit both,
	// and compile most packages again.
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "GOEXPERIMENT=")

	out, err = cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("build barrage: %w\n%s", err, out)
	}
	return path, nil
}

// ownTags returns the build tags of the running program.
func ownTags() []string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			if setting.Key == "-tags" {
				return strings.Split(setting.Value, ",")
			}
		}
	}
	return nil
}
