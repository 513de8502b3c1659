package main

import (
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// engine puts a script named docker first in PATH.
func engine(t *testing.T, script string) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED with -short: compiles programs")
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "docker"), []byte("#!/bin/sh\n[ \"$1\" = version ] && [ -z \"$SILENT\" ] && exit\n"+script+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
}

func TestLocalEngineGetsItsImage(t *testing.T) {
	need.Tier(t, need.Slow)
	archive := filepath.Join(t.TempDir(), "image.tar")
	engine(t, `[ "$*" = load ] && cat >'`+archive+`'`)
	if _, err := build(t, "--tag", "1.2.3", "--platforms", "linux/"+runtime.GOARCH, "--load", "--out", filepath.Join(t.TempDir(), "image")); err != nil {
		t.Fatal(err)
	}
	manifest, err := tarball.LoadManifest(func() (io.ReadCloser, error) { return os.Open(archive) })
	if err != nil {
		t.Fatal(err)
	}
	for _, tag := range []string{"barrage:1.2.3", "barrage:latest"} {
		if len(manifest) != 1 || !slices.Contains(manifest[0].RepoTags, tag) {
			t.Errorf("the image has no name %s: %+v", tag, manifest)
		}
		named, err := name.NewTag(tag)
		if err != nil {
			t.Fatal(err)
		}
		image, err := tarball.ImageFromPath(archive, &named)
		if err != nil {
			t.Fatal(tag, err)
		}
		config, err := image.ConfigFile()
		if err != nil || config.Architecture != runtime.GOARCH || config.Config.Env[0] != "BARRAGE_HTTP=0.0.0.0:8080" {
			t.Errorf("%s: %+v %v", tag, config, err)
		}
	}
}

func TestStoppedEngine(t *testing.T) {
	need.Tier(t, need.Slow)
	engine(t, `echo "Cannot connect to the Docker daemon" >&2; exit 1`)
	out := filepath.Join(t.TempDir(), "image")
	if _, err := build(t, "--platforms", "linux/"+runtime.GOARCH, "--load", "--out", out); err == nil || !strings.Contains(err.Error(), "docker load: exit status 1") {
		t.Errorf("%v", err)
	}
	other := map[string]string{"amd64": "arm64", "arm64": "amd64"}[runtime.GOARCH]
	if _, err := build(t, "--platforms", "linux/"+other, "--load", "--out", out); err == nil || !strings.Contains(err.Error(), "there is no image for linux/"+runtime.GOARCH) {
		t.Errorf("another processor's: %v", err)
	}
	t.Setenv("SILENT", "yes")
	if _, err := build(t, "--load", "--out", filepath.Join(t.TempDir(), "none")); err == nil || !strings.Contains(err.Error(), "check that its service is running: Cannot connect to the Docker daemon") {
		t.Errorf("a service that is down: %v", err)
	}
	t.Setenv("PATH", t.TempDir())
	if _, err := build(t, "--load", "--out", out); err == nil || !strings.Contains(err.Error(), "there is no docker and no podman here") {
		t.Errorf("without an engine: %v", err)
	}
}
