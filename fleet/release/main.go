// Command release writes the files of a release into a folder: archives, images, the npm
// package, the Maven repository, the Helm chart, the list of components, licence texts and
// checksums. The same commit and compilers give the same bytes.
//
//	go run ./fleet/release --version 1.2.3
//
// It builds the current commit of the repository that it is started in, and publishes
// nothing. Only the checksums are written to standard output.
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/barrage-im/barrage/fleet/release/pack"
)

const (
	checksumsName = "SHA256SUMS"

	number     = `(0|[1-9]\d*)`
	identifier = `(0|[1-9]\d*|\d*[A-Za-z-][0-9A-Za-z-]*)`
	// semver is a semantic version without build metadata, which npm drops and tags of
	// images cannot contain.
	semver = number + `\.` + number + `\.` + number + `(-` + identifier + `(\.` + identifier + `)*)?`
)

var (
	validVersion = regexp.MustCompile(`^` + semver + `$`)
	// releaseFile matches the names that this command writes, of any version.
	releaseFile = regexp.MustCompile(`^(` + checksumsName + `|barrage-(im-client-)?` + semver + `\.tgz|barrage-im-maven-` + semver + `\.tar\.gz|barrage_` + semver +
		`(\.spdx\.json|_licenses\.txt|_[a-z]+_[a-z0-9]+\.(tar\.gz|image\.tar)))$`)
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout, os.Stderr); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "release:", err)
		stop()
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	known := pack.Platforms("linux", "darwin")
	flags := flag.NewFlagSet("release", flag.ContinueOnError)
	flags.SetOutput(stderr)
	version := flags.String("version", "", "version of the release, such as 1.2.3")
	out := flags.String("out", "bin/release", "folder for the files; an earlier release in it is replaced")
	list := flags.String("platforms", "", "platforms to build for (default: "+strings.Join(known, ",")+")")
	if err := flags.Parse(args); err != nil {
		return err
	}

	switch {
	case flags.NArg() > 0:
		return fmt.Errorf("%q is not a flag; --help lists the flags", flags.Arg(0))
	case *version == "":
		return errors.New("no version given; run, for example: make release VERSION=1.2.3")
	case !validVersion.MatchString(*version):
		return fmt.Errorf("version %q: want three numbers without a leading v, such as 1.2.3 or 1.2.3-rc.1", *version)
	case *out == "":
		return errors.New("--out is empty; name a folder, such as bin/release")
	}
	platforms, err := pack.ParsePlatforms(*list, known)
	if err != nil {
		return err
	}

	if _, err := earlierFiles(*out); err != nil { // report this before the compilation, which takes minutes
		return err
	}
	for _, program := range []string{"git", "npm", "kotlinc", "jar"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("a release needs the program %s; install it: %w", program, err)
		}
	}

	source, err := os.MkdirTemp("", "barrage-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(source)
	if err := checkOut(ctx, source, *version); err != nil {
		return err
	}

	files, err := build(ctx, source, *version, platforms, stderr)
	if err != nil {
		return err
	}
	checksums, err := write(*out, files)
	if err != nil {
		return err
	}

	fmt.Fprintf(stderr, "%s contains release %s\n", *out, *version)
	_, err = stdout.Write(checksums)
	return err
}

// build returns the files of a release by their names, without the checksums.
func build(ctx context.Context, source, version string, platforms []v1.Platform, stderr io.Writer) (map[string][]byte, error) {
	files := map[string][]byte{}
	prefix := "barrage_" + version

	var programs []pack.Program
	for _, platform := range platforms {
		fmt.Fprintf(stderr, "compiling for %s\n", platform)
		p, err := pack.Compile(ctx, pack.Source{Dir: source, Package: ".", Version: version}, platform, stderr)
		if err != nil {
			return nil, err
		}
		programs = append(programs, p)

		base := prefix + "_" + platform.OS + "_" + platform.Architecture
		files[base+".tar.gz"], err = p.Archive()
		if err != nil {
			return nil, fmt.Errorf("pack the archive for %s: %w", platform, err)
		}
		if p.HasImage() {
			files[base+".image.tar"], err = imageArchive(p)
			if err != nil {
				return nil, fmt.Errorf("pack the image for %s: %w", platform, err)
			}
		}
	}

	files[prefix+"_licenses.txt"] = pack.Licenses(programs)
	var err error
	files[prefix+".spdx.json"], err = pack.SPDX(programs)
	if err != nil {
		return nil, err
	}
	files["barrage-"+version+".tgz"], err = packChart(filepath.Join(source, "fleet/chart"), version, programs[0].Time())
	if err != nil {
		return nil, err
	}

	// Last, because they change the source, and Go would mark the programs as modified.
	fmt.Fprintln(stderr, "compiling the Kotlin SDK")
	files["barrage-im-maven-"+version+".tar.gz"], err = packMaven(ctx, filepath.Join(source, "protocol/kotlin"), version, programs[0].Time())
	if err != nil {
		return nil, err
	}

	fmt.Fprintln(stderr, "packing the JavaScript SDK")
	files["barrage-im-client-"+version+".tgz"], err = packSDK(ctx, filepath.Join(source, "protocol/js"), version, programs[0].Time())
	if err != nil {
		return nil, err
	}
	return files, nil
}

// imageArchive returns the image in the format of "docker save". It contains one platform,
// because that is what every version of Docker and Podman can load.
func imageArchive(p pack.Program) ([]byte, error) {
	image, err := p.Image()
	if err != nil {
		return nil, err
	}
	tag, err := name.NewTag("barrage:" + p.Tag())
	if err != nil {
		return nil, err
	}
	var archive bytes.Buffer
	if err := tarball.Write(tag, image, &archive); err != nil {
		return nil, err
	}
	return archive.Bytes(), nil
}

// earlierFiles returns the files of an earlier release in out. Any other file is an
// error, because it would be published with the release.
func earlierFiles(out string) ([]string, error) {
	entries, err := os.ReadDir(out)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("--out must be a folder: %w", err)
	}
	var paths []string
	for _, e := range entries {
		if !e.Type().IsRegular() || !releaseFile.MatchString(e.Name()) {
			return nil, fmt.Errorf("%s in %s is not part of a release; move it away, or name an empty or new folder with --out", e.Name(), out)
		}
		paths = append(paths, filepath.Join(out, e.Name()))
	}
	return paths, nil
}

// write replaces the release in out. It writes the checksums last, so that a release is
// complete once they exist.
func write(out string, files map[string][]byte) (checksums []byte, err error) {
	earlier, err := earlierFiles(out)
	if err != nil {
		return nil, err
	}
	for _, path := range earlier {
		if err := os.Remove(path); err != nil {
			return nil, err
		}
	}

	if err := os.MkdirAll(out, 0o755); err != nil {
		return nil, err
	}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if err := os.WriteFile(filepath.Join(out, file), files[file], 0o644); err != nil {
			return nil, err
		}
		checksums = fmt.Appendf(checksums, "%x  %s\n", sha256.Sum256(files[file]), file)
	}
	return checksums, os.WriteFile(filepath.Join(out, checksumsName), checksums, 0o644)
}
