package main

//tiers:norace its one goroutine shares only a channel, and the tests would take minutes

import (
	"archive/tar"
	"bytes"
	"crypto/x509"
	"debug/elf"
	"errors"
	"io"
	"maps"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	spdx "github.com/spdx/tools-golang/json"
	"github.com/spdx/tools-golang/spdxlib"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// made is an image of a small program for both platforms. Most tests use it.
var made struct {
	once   sync.Once
	dir    string
	digest string
	err    error
}

func TestMain(m *testing.M) {
	m.Run()
	os.RemoveAll(made.dir)
}

func small(t *testing.T) (dir, digest string) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED with -short: compiles programs")
	}
	made.once.Do(func() {
		made.dir, made.err = os.MkdirTemp("", "barrage-image-test-") //nolint:usetesting // shared by all tests
		if made.err == nil {
			made.digest, made.err = build(t, "--tag", "1.2.3", "--out", made.dir)
		}
	})
	if made.err != nil {
		t.Fatal(made.err)
	}
	return made.dir, made.digest
}

func build(t *testing.T, args ...string) (digest string, err error) {
	var stdout, stderr bytes.Buffer
	err = run(t.Context(), append([]string{"--program", "./testdata/program"}, args...), &stdout, &stderr)
	t.Log(stderr.String())
	return strings.TrimSpace(stdout.String()), err
}

func TestImageIsReproducible(t *testing.T) {
	need.Tier(t, need.Slow)
	_, digest := small(t)
	t.Setenv("GOFLAGS", "-tags=other") // the user's own settings must have no effect
	t.Setenv("GOAMD64", "v3")
	again, err := build(t, "--tag", "1.2.3", "--out", filepath.Join(t.TempDir(), "image"))
	if err != nil || again != digest {
		t.Errorf("%s, then %s %v", digest, again, err)
	}
	other, err := build(t, "--tag", "1.2.4", "--platforms", "linux/"+runtime.GOARCH, "--out", filepath.Join(t.TempDir(), "image"))
	if err != nil || other == digest {
		t.Errorf("another version has the digest %s %v", other, err)
	}
}

// The linker sets a variable by its name. It reports no error if the variable does
// not exist.
func TestProgramKnowsItsVersion(t *testing.T) {
	need.Tier(t, need.Slow)
	dir := filepath.Join(t.TempDir(), "image")
	if _, err := build(t, "--program", "./testdata/version", "--tag", "1.2.3", "--platforms", "linux/"+runtime.GOARCH, "--out", dir); err != nil {
		t.Fatal(err)
	}
	image, err := imageFor(dir, runtime.GOARCH)
	if err != nil {
		t.Fatal(err)
	}
	if runtime.GOOS != "linux" {
		return // only Linux can run the program
	}
	if output := outputOf(t, filesOf(t, image)["barrage"]); output != "1.2.3" {
		t.Errorf("the program reports version %q", output)
	}
}

func TestImageContents(t *testing.T) {
	need.Tier(t, need.Slow)
	dir, digest := small(t)
	index := indexOf(t, dir, digest)
	if err := validate.Index(index); err != nil {
		t.Error(err)
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	var platforms []string
	for _, d := range manifest.Manifests {
		platforms = append(platforms, d.Platform.String())
		image, err := index.Image(d.Digest)
		if err != nil {
			t.Fatal(err)
		}
		config, err := image.ConfigFile()
		if err != nil {
			t.Fatal(err)
		}
		if c := config.Config; c.User != "65532:65532" || !slices.Equal(c.Entrypoint, []string{"/barrage"}) || c.Cmd != nil ||
			c.Labels["org.opencontainers.image.version"] != "1.2.3" || config.Architecture != d.Platform.Architecture {
			t.Errorf("%s: %+v", d.Platform, config)
		}
		files := filesOf(t, image)
		names := slices.Sorted(maps.Keys(files))
		if want := []string{"LICENSES.txt", "barrage", "data", "etc", "etc/ssl", "etc/ssl/certs", "etc/ssl/certs/ca-certificates.crt", "tmp"}; !slices.Equal(names, want) {
			t.Errorf("%s contains %q", d.Platform, names)
		}
		if pool := x509.NewCertPool(); !pool.AppendCertsFromPEM(files["etc/ssl/certs/ca-certificates.crt"]) {
			t.Error("the certificates cannot be read")
		}
		program, err := elf.NewFile(bytes.NewReader(files["barrage"]))
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(program.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
			t.Error("the program is not static: it needs a loader, and the image has none")
		}
		if runtime.GOOS == "linux" && d.Platform.Architecture == runtime.GOARCH {
			outputOf(t, files["barrage"])
		}
	}
	if !slices.Equal(platforms, []string{"linux/amd64", "linux/arm64"}) {
		t.Errorf("images for %q", platforms)
	}
}

// Every image, and the index that a tag refers to, has its lists of contents.
func TestContentsAreListed(t *testing.T) {
	need.Tier(t, need.Slow)
	dir, digest := small(t)
	top, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		t.Fatal(err)
	}
	entries, err := top.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	subjects := map[string]int{}
	for _, d := range entries.Manifests {
		if d.ArtifactType != "application/spdx+json" {
			continue
		}
		list, err := top.Image(d.Digest)
		if err != nil {
			t.Fatal(err)
		}
		manifest, err := list.Manifest()
		if err != nil {
			t.Fatal(err)
		}
		subjects[manifest.Subject.Digest.String()]++
		checkList(t, list)
	}
	images, err := indexOf(t, dir, digest).IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]int{digest: 2, images.Manifests[0].Digest.String(): 1, images.Manifests[1].Digest.String(): 1}
	if !maps.Equal(subjects, want) {
		t.Errorf("lists of %v, want %v", subjects, want)
	}
}

// checkList parses and validates an SPDX document with the library of its authors.
func checkList(t *testing.T, list v1.Image) {
	t.Helper()
	layers, err := list.Layers()
	if err != nil || len(layers) != 1 {
		t.Fatalf("%d layers %v", len(layers), err)
	}
	content, err := layers[0].Compressed()
	if err != nil {
		t.Fatal(err)
	}
	defer content.Close()
	document, err := spdx.Read(content)
	if err != nil {
		t.Fatal(err)
	}
	if err := spdxlib.ValidateDocument(document); err != nil {
		t.Error(err)
	}
	versions := map[string]string{}
	for _, p := range document.Packages {
		versions[p.PackageName] = p.PackageVersion
	}
	if versions["github.com/barrage-im/barrage"] != "1.2.3" || versions["stdlib"] != strings.TrimPrefix(runtime.Version(), "go") ||
		versions["golang.org/x/sync"] == "" || versions["golang.org/x/crypto/x509roots/fallback"] == "" {
		t.Errorf("the list says %v", versions)
	}
}

func TestInvalidArguments(t *testing.T) {
	stopped := httptest.NewServer(nil)
	stopped.Close()
	nobody := stopped.Listener.Addr().String()
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--platforms", "linux/mips"}, `platform "linux/mips": want one or more of linux/amd64, linux/arm64`},
		{[]string{"--platforms", "linux/amd64,"}, `platform "": want one or more of`},
		{[]string{"--platforms", "darwin/arm64"}, `platform "darwin/arm64": want one or more of`},
		{[]string{"--image", "Registry/Barrage"}, "want HOST/NAME, such as registry.example.com/barrage"},
		{[]string{"--tag", "1.2.3+dirty"}, "want letters, digits, dots and dashes"},
		{[]string{"--push"}, "names no registry to push to"},
		{[]string{"push"}, `"push" is not a flag`},
		{[]string{"--image", nobody + "/barrage", "--push"}, "no registry answers at " + nobody},
		{[]string{"--platforms", "linux/amd64", "--program", "./testdata/none"}, "go list for linux/amd64"},
	} {
		out := filepath.Join(t.TempDir(), "image")
		if digest, err := build(t, append(c.args, "--out", out)...); err == nil || !strings.Contains(err.Error(), c.want) || digest != "" {
			t.Errorf("%q: %v; want %q", c.args, err, c.want)
		}
		if _, err := os.Stat(out); err == nil {
			t.Errorf("%q left an image", c.args)
		}
	}
}

func TestOutputReplacesOnlyImages(t *testing.T) {
	need.Tier(t, need.Slow)
	dir := t.TempDir()
	notes := filepath.Join(dir, "notes.txt")
	if err := os.WriteFile(notes, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	for out, want := range map[string]string{dir: "notes.txt in it is no part of an image", notes: "not a directory"} {
		if _, err := build(t, "--out", out); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--out %s: %v; want %q", out, err, want)
		}
		if text, err := os.ReadFile(notes); string(text) != "mine" {
			t.Fatalf("--out %s has changed the file: %q, %v", out, text, err)
		}
	}
	image, _ := small(t)
	if err := mayReplace(image); err != nil {
		t.Errorf("an image is not replaced: %v", err)
	}
}

func indexOf(t *testing.T, dir, digest string) v1.ImageIndex {
	t.Helper()
	hash, err := v1.NewHash(digest)
	if err != nil {
		t.Fatal(err)
	}
	top, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		t.Fatal(err)
	}
	index, err := top.ImageIndex(hash)
	if err != nil {
		t.Fatal(err)
	}
	return index
}

func filesOf(t *testing.T, image v1.Image) map[string][]byte {
	t.Helper()
	content := mutate.Extract(image)
	defer content.Close()
	files := map[string][]byte{}
	for archive := tar.NewReader(content); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err != nil {
			t.Fatal(err)
		}
		if owned := header.Name == "data"; owned != (header.Uid == 65532) || header.Mode&0o022 != 0 && header.Name != "tmp" {
			t.Errorf("%s: users other than root may write to it: %o", header.Name, header.Mode)
		}
		if files[header.Name], err = io.ReadAll(archive); err != nil {
			t.Fatal(err)
		}
	}
}

func outputOf(t *testing.T, program []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "barrage")
	if err := os.WriteFile(path, program, 0o755); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), path).Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}
