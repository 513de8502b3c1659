package main

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/barrage-im/barrage/protocol/ops"
)

// release is the variable that holds the program's version. The linker sets it.
const release = "github.com/barrage-im/barrage/protocol/ops.release"

// tags leave out gRPC's debugging pages, which no process serves. Their templates would
// make the linker keep every exported method (ADR 33).
const tags = "grpcnotrace"

// known has the platforms that images are made for. Each has its compiler setting,
// which would otherwise come from the environment.
var known = map[string]string{"linux/amd64": "GOAMD64=v1", "linux/arm64": "GOARM64=v8.0"}

func parsePlatforms(list string) ([]v1.Platform, error) {
	var all []v1.Platform
	for one := range strings.SplitSeq(list, ",") {
		if known[one] == "" {
			return nil, fmt.Errorf("platform %q: images are made for linux/amd64 and linux/arm64; name one of them, or both, separated by a comma", one)
		}
		system, architecture, _ := strings.Cut(one, "/")
		all = append(all, v1.Platform{OS: system, Architecture: architecture})
	}
	slices.SortFunc(all, func(a, b v1.Platform) int { return cmp.Compare(a.Architecture, b.Architecture) })
	return slices.CompactFunc(all, v1.Platform.Equals), nil
}

// A program is a static executable, with the build information that Go has written
// into it.
type program struct {
	platform v1.Platform
	path     string
	version  string // that the program reports
	info     *buildinfo.BuildInfo
}

func compile(ctx context.Context, pkg, version string, platform v1.Platform, path string, stderr io.Writer) (program, error) {
	ldflags := "-s -w"
	if version != "" {
		ldflags += " -X " + release + "=" + version
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-tags", tags, "-gcflags=all=-dwarf=false", "-ldflags", ldflags, "-o", path, pkg)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+platform.OS, "GOARCH="+platform.Architecture,
		known[platform.String()], "GOFLAGS=", "GOEXPERIMENT=", "GOWORK=off")
	cmd.Stdout, cmd.Stderr = stderr, stderr
	if err := cmd.Run(); err != nil {
		return program{}, fmt.Errorf("go build for %s: %w", platform, err)
	}
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return program{}, err
	}
	if version == "" && info.Main.Version != "(devel)" {
		version = info.Main.Version
	}
	return program{platform, path, cmp.Or(version, ops.Unreleased), info}, nil
}

// tag returns the version as a tag. Registries do not allow a plus sign in tags.
func (p program) tag() string { return strings.ReplaceAll(p.version, "+", "-") }

func (p program) setting(key string) string {
	i := slices.IndexFunc(p.info.Settings, func(s debug.BuildSetting) bool { return s.Key == key })
	if i < 0 {
		return ""
	}
	return p.info.Settings[i].Value
}

// made returns the time of the commit, so that a later build gives the same image.
// Without Git it is the Unix epoch.
func (p program) made() time.Time {
	t, err := time.Parse(time.RFC3339, p.setting("vcs.time"))
	if err != nil {
		return time.Unix(0, 0).UTC()
	}
	return t.UTC()
}
