package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"debug/buildinfo"
	"debug/macho"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	spdx "github.com/spdx/tools-golang/json"
	"github.com/spdx/tools-golang/spdxlib"

	"github.com/barrage-im/barrage/fleet/release/pack"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const linux = "linux/" + runtime.GOARCH

// tinyRepository creates a repository with the layout of Barrage and a program that
// compiles quickly, and makes it the current folder.
func tinyRepository(t *testing.T) {
	t.Helper()
	need.Program(t, "git")
	need.Program(t, "npm")
	need.Program(t, "kotlinc")
	need.Program(t, "jar")
	apache, err := os.ReadFile("../../LICENSE")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	t.Chdir(dir)
	for path, text := range map[string]string{
		".gitignore":                "/bin/\nignored.*\n",
		"LICENSE":                   string(apache),
		"go.mod":                    "module example.com/tiny\ngo 1.24\nrequire example.com/library v1.0.0\nreplace example.com/library => ./library\n",
		"main.go":                   "package main\nimport _ \"example.com/library/linked\"\nfunc main() {}\n",
		"library/go.mod":            "module example.com/library\ngo 1.24\n",
		"library/LICENSE.md":        string(apache),
		"library/NOTICE":            "A notice of the library",
		"library/licenses/BSD.txt":  "Terms of code that was taken over",
		"library/linked/COPYING":    "Terms of a linked package",
		"library/linked/license.go": "package linked\n",
		"library/unlinked/LICENSE":  "Terms of an unlinked package",
		"protocol/js/package.json":  `{"name": "@barrage-im/client", "version": "0.0.0"}`,
		"protocol/kotlin/build.sh":  `mkdir -p "$3/im/barrage" && echo "$2" >"$3/im/barrage/version"`,
		"protocol/js/index.js":      "export {};\n",
	} {
		writeFile(t, path, text)
	}
	for _, pattern := range chartFiles {
		writeFile(t, "fleet/chart/"+strings.Replace(pattern, "*", "file", 1), "version: 0.0.0\n")
	}
	git(t, "init")
	commit(t)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func git(t *testing.T, args ...string) {
	t.Helper()
	settings := []string{"-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgSign=false", "-c", "tag.gpgSign=false"}
	if _, err := command(t.Context(), "", "git", append(settings, args...)...); err != nil {
		t.Fatal(err)
	}
}

func commit(t *testing.T) {
	t.Helper()
	git(t, "add", "--all")
	git(t, "commit", "--message=test")
}

func release(t *testing.T, args ...string) (checksums string, err error) {
	var stdout strings.Builder
	err = run(t.Context(), args, &stdout, t.Output())
	return stdout.String(), err
}

func mustRelease(t *testing.T, args ...string) (checksums string) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED with -short: compiles programs")
	}
	checksums, err := release(t, args...)
	if err != nil {
		t.Fatal(err)
	}
	return checksums
}

func archive(t *testing.T, path string) map[string]pack.File {
	t.Helper()
	files, err := readArchive(path)
	if err != nil {
		t.Fatal(err)
	}
	byName := map[string]pack.File{}
	for _, f := range files {
		byName[f.Name] = f
	}
	return byName
}

func TestReleaseContents(t *testing.T) {
	need.Tier(t, need.Slow)
	tinyRepository(t)
	writeFile(t, "bin/release/barrage_1.2.2_linux_amd64.tar.gz", "of an earlier release")
	printed := mustRelease(t, "--version", "1.2.3-rc.1", "--platforms", "darwin/arm64,"+linux)
	t.Chdir("bin/release")
	const prefix, forLinux = "barrage_1.2.3-rc.1", "barrage_1.2.3-rc.1_linux_" + runtime.GOARCH

	want := []string{
		"SHA256SUMS", "barrage-1.2.3-rc.1.tgz", "barrage-im-client-1.2.3-rc.1.tgz", "barrage-im-maven-1.2.3-rc.1.tar.gz",
		prefix + ".spdx.json", prefix + "_darwin_arm64.tar.gz", prefix + "_licenses.txt", forLinux + ".image.tar", forLinux + ".tar.gz",
	}
	if got, err := earlierFiles("."); !slices.Equal(got, want) {
		t.Fatalf("the folder contains %q, %v; want %q", got, err, want)
	}
	var sums []byte
	for _, file := range want[1:] {
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(readFile(t, file)), file)
	}
	if written := readFile(t, "SHA256SUMS"); !bytes.Equal(written, sums) || printed != string(sums) {
		t.Errorf("written:\n%s\nprinted:\n%s\nwant:\n%s", written, printed, sums)
	}

	mac := archive(t, prefix+"_darwin_arm64.tar.gz")
	if program, err := macho.NewFile(bytes.NewReader(mac["barrage"].Content)); err != nil || program.Cpu != macho.CpuArm64 || mac["barrage"].Mode != 0o755 {
		t.Errorf("the archive for macOS has no executable for arm64: %v", err)
	}
	program := archive(t, forLinux+".tar.gz")["barrage"].Content
	if info, err := buildinfo.Read(bytes.NewReader(program)); err != nil || info.Main.Version != "v1.2.3-rc.1" {
		t.Errorf("the program's build information: %v, %v", info, err)
	}
	image := imageFiles(t, forLinux+".image.tar", "barrage:1.2.3-rc.1")
	if !bytes.Equal(image["barrage"], program) {
		t.Error("the image and the archive contain different programs")
	}
	if manifest := archive(t, want[2])["package/package.json"].Content; !bytes.Contains(manifest, []byte(`"1.2.3-rc.1"`)) {
		t.Errorf("the npm package has another version: %s", manifest)
	}
	if version := archive(t, want[3])["barrage-maven/im/barrage/version"].Content; string(version) != "1.2.3-rc.1\n" {
		t.Errorf("the Maven repository has the version %q", version)
	}

	for where, text := range map[string][]byte{"archive": mac["LICENSES.txt"].Content, "image": image["LICENSES.txt"], "folder": readFile(t, prefix+"_licenses.txt")} {
		for part, times := range map[string]int{
			"example.com/tiny 1.2.3-rc.1: LICENSE\n": 1, "example.com/library: LICENSE.md\n": 1, "A notice of the library": 1,
			"Terms of code that was taken over": 1, "Terms of a linked package": 1, "Copyright 2009 The Go Authors": 1,
			"Terms of an unlinked package": 0, "package linked": 0,
		} {
			if n := bytes.Count(text, []byte(part)); n != times {
				t.Errorf("the licence texts in the %s have %q %d times, want %d", where, part, n, times)
			}
		}
		if has := bytes.Contains(text, []byte("Mozilla Public License Version 2.0")); has != (where != "archive") {
			t.Errorf("the %s has the licence of the image's certificates: %t", where, has)
		}
	}

	document, err := spdx.Read(bytes.NewReader(readFile(t, prefix+".spdx.json")))
	if err != nil {
		t.Fatal(err)
	}
	if err := spdxlib.ValidateDocument(document); err != nil {
		t.Error(err)
	}
	licenses := map[string]string{}
	for _, p := range document.Packages {
		licenses[p.PackageName] = p.PackageLicenseDeclared
	}
	if len(document.Packages) != 5 || !maps.Equal(licenses, map[string]string{
		"example.com/tiny": "Apache-2.0", "example.com/library": "Apache-2.0", "stdlib": "BSD-3-Clause", "golang.org/x/crypto/x509roots/fallback": "MPL-2.0",
	}) {
		t.Errorf("%d components, with the licences %v", len(document.Packages), licenses)
	}
}

func imageFiles(t *testing.T, path, called string) map[string][]byte {
	t.Helper()
	tag, err := name.NewTag(called)
	if err != nil {
		t.Fatal(err)
	}
	image, err := tarball.ImageFromPath(path, &tag)
	if err != nil {
		t.Fatal(err)
	}
	if err := validate.Image(image); err != nil {
		t.Error(err)
	}
	content := mutate.Extract(image)
	defer content.Close()
	files, layers := map[string][]byte{}, tar.NewReader(content)
	for header, err := layers.Next(); err == nil; header, err = layers.Next() {
		if files[header.Name], err = io.ReadAll(layers); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func TestReleaseIsReproducible(t *testing.T) {
	need.Tier(t, need.Slow)
	tinyRepository(t)
	args := []string{"--version", "2.0.0", "--platforms", linux}
	first := mustRelease(t, args...)

	other := filepath.Join(t.TempDir(), "another work tree")
	git(t, "tag", "v0.7.0")
	git(t, "worktree", "add", "--detach", other)
	t.Chdir(other)
	writeFile(t, "ignored.go", "package main\nfunc init() { println() }\n")
	writeFile(t, "protocol/js/ignored.js", "")
	settings := filepath.Join(t.TempDir(), "gitconfig")
	writeFile(t, settings, "[core]\nautocrlf = true\n")
	for key, value := range map[string]string{"TZ": "Asia/Kathmandu", "LC_ALL": "tr_TR.UTF-8", "GOFLAGS": "-tags=other", "GOAMD64": "v3", "GIT_CONFIG_GLOBAL": settings} {
		t.Setenv(key, value)
	}
	defer syscall.Umask(syscall.Umask(0o077))
	if second := mustRelease(t, args...); second != first {
		t.Errorf("first:\n%s\nsecond:\n%s", first, second)
	}
}

func TestBadInputIsRefusedWithARemedy(t *testing.T) {
	tinyRepository(t)
	refused := func(want string, args ...string) {
		t.Helper()
		if _, err := release(t, args...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", args, err, want)
		}
		if _, err := os.Stat("bin/release"); err == nil {
			t.Fatalf("%q left a release", args)
		}
	}
	refused("make release VERSION=1.2.3", "--version", "")
	for _, version := range []string{"v1.2.3", "1.2", "01.2.3", "1.2.3+build", "1.2.3-", "1.2.3-01", "1.2.3 "} {
		refused("such as 1.2.3 or 1.2.3-rc.1", "--version", version)
	}
	refused(`"1.2.3" is not a flag`, "1.2.3")
	refused("linux/amd64, linux/arm64, darwin/amd64, darwin/arm64", "--version=1.2.3", "--platforms=windows/amd64")
	refused("name a folder", "--version=1.2.3", "--out=")
	refused("--out must be a folder", "--version=1.2.3", "--out=LICENSE")

	writeFile(t, "bin/mine/barrage_notes.txt", "mine")
	refused("barrage_notes.txt in bin/mine is not part of a release; move it away", "--version=1.2.3", "--out=bin/mine")

	writeFile(t, "new.go", "package main\n")
	refused("commit them, or run git stash --include-untracked:\n?? new.go", "--version=1.2.3")

	git(t, "rm", "library/LICENSE.md")
	commit(t)
	refused("module example.com/library: ", "--version=1.2.3")
	refused("has no licence text", "--version=1.2.3")

	outside := t.TempDir()
	t.Chdir(outside)
	t.Setenv("GIT_CEILING_DIRECTORIES", filepath.Dir(outside))
	refused("run this in a Git clone", "--version=1.2.3")

	t.Setenv("PATH", outside)
	refused("needs the program git", "--version=1.2.3")
}
