package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// engines are the commands of local container engines, in order of preference. Both
// read an image from standard input.
var engines = []string{"docker", "podman"}

// findEngine returns the path of a container engine. It also checks that the engine
// responds, because an error is better reported before the compilation, which takes
// minutes.
func findEngine(ctx context.Context) (string, error) {
	for _, engine := range engines {
		path, err := exec.LookPath(engine)
		if err != nil {
			continue
		}

		if out, err := exec.CommandContext(ctx, path, "version").CombinedOutput(); err != nil {
			lines := strings.Split(strings.TrimSpace(string(out)), "\n")
			return "", fmt.Errorf("--load: %s does not answer; check that its service is running: %s", engine, lines[len(lines)-1])
		}
		return path, nil
	}
	return "", fmt.Errorf("--load: there is no %s here; install one, or push the image to a registry with --push", strings.Join(engines, " and no "))
}

// load loads the image for this machine's processor from the layout at dir into a
// local engine, with the given tag and with the tag latest.
func load(ctx context.Context, engine, dir, repository, tag string, stderr io.Writer) error {
	refs := map[name.Reference]v1.Image{}
	image, err := imageFor(dir, runtime.GOARCH)
	if err != nil {
		return err
	}
	for _, version := range []string{tag, "latest"} {
		ref, err := name.NewTag(repository + ":" + version)
		if err != nil {
			return err
		}
		refs[ref] = image
	}

	archive, archiveWriter := io.Pipe()
	cmd := exec.CommandContext(ctx, engine, "load")
	cmd.Stdin = archive
	cmd.Stdout = stderr
	cmd.Stderr = stderr
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("--load: %w", err)
	}

	writeResult := make(chan error, 1)
	go func() {
		err := tarball.MultiRefWrite(refs, archiveWriter)
		writeResult <- errors.Join(err, archiveWriter.Close())
	}()

	engineErr := cmd.Wait()
	_ = archive.Close() // the engine may not have read it all
	writeErr := <-writeResult
	if engineErr == nil {
		return writeErr
	}
	return fmt.Errorf("--load: %s load: %w", filepath.Base(engine), engineErr)
}

// imageFor returns the image for an architecture from a layout.
func imageFor(dir, architecture string) (v1.Image, error) {
	layoutIndex, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		return nil, err
	}
	layoutManifest, err := layoutIndex.IndexManifest()
	if err != nil {
		return nil, err
	}

	// pack.WriteLayout puts the index of the images first.
	index, err := layoutIndex.ImageIndex(layoutManifest.Manifests[0].Digest)
	if err != nil {
		return nil, err
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		return nil, err
	}

	for _, d := range manifest.Manifests {
		if d.Platform != nil && d.Platform.Architecture == architecture {
			return index.Image(d.Digest)
		}
	}
	return nil, fmt.Errorf("%s has no image for linux/%s", dir, architecture)
}
