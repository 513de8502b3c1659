// Command image builds Barrage's container image without a container engine. It
// writes an OCI layout with a list of contents (SPDX) into a folder, and can push it
// to a registry. The same source and Go version give the same digest.
//
//	go run ./fleet/image --image registry.example.com/barrage --tag 1.2.3 --push
//	go run ./fleet/image --platforms linux/amd64 --load
//
// Only the digest is written to standard output.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/barrage-im/barrage/fleet/release/pack"
)

type options struct {
	image     string
	tag       string
	platforms string
	out       string
	program   string
	push      bool
	load      bool
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout, os.Stderr); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "image:", err)
		stop()
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var o options
	flags := flag.NewFlagSet("image", flag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.StringVar(&o.image, "image", "barrage", "repository, such as registry.example.com/barrage; with http:// before it: without TLS")
	flags.StringVar(&o.tag, "tag", "", "tag, and the version that the program reports (default: from Git)")
	flags.StringVar(&o.platforms, "platforms", "", "platforms to build the image for (default: linux/amd64,linux/arm64)")
	flags.StringVar(&o.out, "out", "bin/image", "folder of the OCI layout; an existing layout is replaced")
	flags.StringVar(&o.program, "program", ".", "main package that becomes /barrage")
	flags.BoolVar(&o.push, "push", false, "push the image, with the credentials of docker login")
	flags.BoolVar(&o.load, "load", false, "load the image for this machine into Docker or Podman, with its tag and with the tag latest")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("%q is not a flag; --help lists the flags", flags.Arg(0))
	}

	platforms, err := pack.ParsePlatforms(o.platforms, pack.Platforms("linux"))
	if err != nil {
		return err
	}
	repository, err := parseRepository(o.image, o.tag)
	if err != nil {
		return err
	}
	if o.push && !strings.Contains(o.image, "/") {
		return fmt.Errorf("image %q names no registry to push to; want HOST/NAME, such as registry.example.com/barrage", o.image)
	}
	if err := mayReplace(o.out); err != nil {
		return err
	}

	var engine string
	if o.load {
		if !slices.ContainsFunc(platforms, func(p v1.Platform) bool { return p.Architecture == runtime.GOARCH }) {
			return fmt.Errorf("--load: there is no image for linux/%s, which this machine needs; add it to --platforms", runtime.GOARCH)
		}
		if engine, err = findEngine(ctx); err != nil {
			return err
		}
	}
	if o.push { // report a refusal before the compilation, which takes minutes
		if err := mayPush(repository); err != nil {
			return err
		}
	}

	var programs []pack.Program
	var built []string
	for _, platform := range platforms {
		p, err := pack.Compile(ctx, pack.Source{Package: o.program, Version: o.tag}, platform, stderr)
		if err != nil {
			return err
		}
		programs = append(programs, p)
		built = append(built, platform.String())
	}

	tag := repository.Tag(programs[0].Tag())
	digest, err := write(filepath.Clean(o.out), tag, programs)
	if err != nil {
		return fmt.Errorf("write %s: %w", o.out, err)
	}
	fmt.Fprintf(stderr, "%s contains %s for %s\n", o.out, tag, strings.Join(built, ","))

	if o.push {
		if err := push(ctx, o.out, tag); err != nil {
			return err
		}
		fmt.Fprintf(stderr, "pushed %s@%s\n", tag, digest)
	}
	if o.load {
		if err := load(ctx, engine, o.out, strings.TrimPrefix(o.image, "http://"), programs[0].Tag(), stderr); err != nil {
			return err
		}
	}

	_, err = fmt.Fprintln(stdout, digest)
	return err
}

// mayReplace refuses an output that has anything but an OCI layout in it, because write
// would delete that.
func mayReplace(out string) error {
	entries, err := os.ReadDir(out)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("--out: %w", err)
	}
	for _, e := range entries {
		if name := e.Name(); name != "oci-layout" && name != "index.json" && name != "blobs" {
			return fmt.Errorf("--out %s would be replaced, but %s in it is no part of an image; name an empty or new folder", out, name)
		}
	}
	return nil
}

// write writes the OCI layout into a new folder, which then replaces out.
func write(out string, tag fmt.Stringer, programs []pack.Program) (v1.Hash, error) {
	if err := os.MkdirAll(filepath.Dir(out), 0o755); err != nil {
		return v1.Hash{}, err
	}
	staging, err := os.MkdirTemp(filepath.Dir(out), filepath.Base(out)+"-")
	if err != nil {
		return v1.Hash{}, err
	}
	defer os.RemoveAll(staging)
	if err := os.Chmod(staging, 0o755); err != nil {
		return v1.Hash{}, err
	}

	digest, err := pack.WriteLayout(staging, tag.String(), programs)
	if err != nil {
		return v1.Hash{}, err
	}

	if err := os.RemoveAll(out); err != nil {
		return v1.Hash{}, err
	}
	return digest, os.Rename(staging, out)
}
