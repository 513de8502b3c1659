// Command publish pushes the image and the Helm chart of a release to a registry, with the
// credentials of docker login. It builds nothing, so it publishes what was signed.
//
//	go run ./fleet/release/publish --version 1.2.3 --to registry.example.com/chat
//
// They become TO/barrage and TO/charts/barrage. Only the image's digest is written to standard output.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

func main() {
	if err := run(context.Background(), os.Args[1:], os.Stdout, os.Stderr); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "publish:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	flags := flag.NewFlagSet("publish", flag.ContinueOnError)
	flags.SetOutput(stderr)
	version := flags.String("version", "", "version of the release, such as 1.2.3")
	from := flags.String("from", "bin/release", "folder with the files of the release")
	to := flags.String("to", "", "registry and path, such as registry.example.com/chat; with http:// before it: without TLS")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("%q is not a flag; --help lists the flags", flags.Arg(0))
	}

	prefix, plain := strings.CutPrefix(strings.TrimSuffix(*to, "/"), "http://")
	options := []name.Option{name.StrictValidation}
	if plain {
		options = append(options, name.Insecure)
	}
	tag, err := name.NewTag(prefix+"/barrage:"+*version, options...)
	if err != nil {
		return fmt.Errorf("want --to HOST/PATH in lower case, and a --version such as 1.2.3: %w", err)
	}

	chart := filepath.Join(*from, "barrage-"+*version+".tgz")
	_, chartErr := os.Stat(chart)
	index, err := readImages(*from, *version)
	if err := errors.Join(chartErr, err); err != nil {
		return fmt.Errorf("%w; check --from, or run make release VERSION=%s", err, *version)
	}

	helm := exec.CommandContext(ctx, "helm", "push", chart, "oci://"+prefix+"/charts", fmt.Sprint("--plain-http=", plain))
	if helm.Err != nil {
		return fmt.Errorf("install Helm: %w", helm.Err)
	}

	// The image goes first, so that a published chart can always be installed.
	if err := remote.WriteIndex(tag, index, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain)); err != nil {
		return fmt.Errorf("push %s: %w; check the address, and run docker login %s", tag, err, tag.RegistryStr())
	}

	helm.Stdout, helm.Stderr = stderr, stderr
	if err := helm.Run(); err != nil {
		return fmt.Errorf("push the chart: %w", err)
	}

	digest, err := index.Digest()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(stdout, digest)
	return err
}

// readImages combines the images of all architectures.
func readImages(dir, version string) (v1.ImageIndex, error) {
	pattern := "barrage_" + version + "_linux_*.image.tar"
	files, err := fs.Glob(os.DirFS(dir), pattern)
	if err != nil || len(files) == 0 {
		return nil, fmt.Errorf("%s has no %s", dir, pattern)
	}

	index := mutate.IndexMediaType(empty.Index, types.DockerManifestList)
	for _, file := range files {
		image, err := tarball.ImageFromPath(filepath.Join(dir, file), nil)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
		config, err := image.ConfigFile()
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: config.Platform()}})
	}
	return index, nil
}
