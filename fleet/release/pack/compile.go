// Package pack compiles Barrage, and packs it with its licence texts into archives and
// container images. The same source and Go version give the same bytes. It needs no
// container engine, and publishes nothing.
package pack

import (
	"bytes"
	"cmp"
	"context"
	"debug/buildinfo"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/barrage-im/barrage/protocol/ops"
)

// versionVariable contains the program's version. The linker sets it.
const versionVariable = "github.com/barrage-im/barrage/protocol/ops.release"

// tags leave out gRPC's debugging pages, which no process serves. Their templates would
// make the linker keep every exported method (ADR 33).
const tags = "grpcnotrace"

// architectures has the compiler setting of each architecture, which would otherwise
// come from the environment.
var architectures = map[string]string{"amd64": "GOAMD64=v1", "arm64": "GOARM64=v8.0"}

// Platforms returns all platforms of the given operating systems, such as linux/amd64.
func Platforms(systems ...string) []string {
	var all []string
	for _, system := range systems {
		for _, architecture := range slices.Sorted(maps.Keys(architectures)) {
			all = append(all, system+"/"+architecture)
		}
	}
	return all
}

// ParsePlatforms parses a comma-separated choice from known. An empty list means all of
// them. The result has the order of known.
func ParsePlatforms(list string, known []string) ([]v1.Platform, error) {
	chosen := known
	if list != "" {
		chosen = strings.Split(list, ",")
	}
	for _, platform := range chosen {
		if !slices.Contains(known, platform) {
			return nil, fmt.Errorf("platform %q: want one or more of %s, separated by commas", platform, strings.Join(known, ", "))
		}
	}

	var all []v1.Platform
	for _, platform := range known {
		if slices.Contains(chosen, platform) {
			system, architecture, _ := strings.Cut(platform, "/")
			all = append(all, v1.Platform{OS: system, Architecture: architecture})
		}
	}
	return all, nil
}

// A Source says what to compile.
type Source struct {
	Dir     string // where the go command runs; empty: the current folder
	Package string // main package
	Version string // that the program reports; empty: from Git
}

// A Program is a static executable, with the list of what is in it.
type Program struct {
	Platform v1.Platform
	Version  string

	content    []byte
	info       *buildinfo.BuildInfo
	self       component   // the main module
	components []component // everything else
}

// Compile builds the program for one platform. A linked module without a licence text is
// an error. The compiler's messages go to stderr.
func Compile(ctx context.Context, s Source, platform v1.Platform, stderr io.Writer) (Program, error) {
	goTool := toolchain{s.Dir, platform, stderr}
	self, components, err := findComponents(ctx, goTool, s.Package) // first, because compiling takes minutes
	if err != nil {
		return Program{}, err
	}

	work, err := os.MkdirTemp("", "barrage-compile-")
	if err != nil {
		return Program{}, err
	}
	defer os.RemoveAll(work)

	path := filepath.Join(work, "barrage")
	ldflags := "-s -w"
	if s.Version != "" {
		ldflags += " -X " + versionVariable + "=" + s.Version
	}
	if _, err := goTool.run(ctx, "build", "-trimpath", "-gcflags=all=-dwarf=false", "-ldflags", ldflags, "-o", path, s.Package); err != nil {
		return Program{}, err
	}

	content, err := os.ReadFile(path)
	if err != nil {
		return Program{}, err
	}
	info, err := buildinfo.Read(bytes.NewReader(content))
	if err != nil {
		return Program{}, err
	}

	self.version = cmp.Or(s.Version, ops.BuildOf(info).Version)
	return Program{platform, self.version, content, info, self, components}, nil
}

// A toolchain runs the go command for one platform, without the user's build settings.
type toolchain struct {
	dir      string
	platform v1.Platform
	stderr   io.Writer
}

func (g toolchain) run(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = g.dir
	cmd.Stderr = g.stderr
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "GOOS="+g.platform.OS, "GOARCH="+g.platform.Architecture,
		architectures[g.platform.Architecture], "GOFLAGS=-tags="+tags, "GOEXPERIMENT=", "GOFIPS140=off", "GOWORK=off")

	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s for %s: %w", args[0], g.platform, err)
	}
	return out, nil
}

// Tag returns the version as the tag of an image. Registries do not allow a plus sign
// in tags.
func (p Program) Tag() string { return strings.ReplaceAll(p.Version, "+", "-") }

// Time returns the time of the commit, so that a later build gives the same files.
// Without Git it is the Unix epoch.
func (p Program) Time() time.Time {
	t, err := time.Parse(time.RFC3339, p.setting("vcs.time"))
	if err != nil {
		return time.Unix(0, 0).UTC()
	}
	return t.UTC()
}

func (p Program) setting(key string) string {
	i := slices.IndexFunc(p.info.Settings, func(s debug.BuildSetting) bool { return s.Key == key })
	if i < 0 {
		return ""
	}
	return p.info.Settings[i].Value
}
