package ops

import (
	"cmp"
	"regexp"
	"runtime"
	"runtime/debug"
	"sync"
)

// Build identifies this program.
type Build struct {
	Version  string // set by the linker, or else as in BuildOf
	Revision string // commit, with "+dirty" when the tree had changes; empty if unknown
	Time     string // of the commit, RFC 3339; empty if unknown
	Go       string // toolchain
}

// Unreleased names the coming version. It is the whole version of a build whose commit is unknown.
const Unreleased = "v0.6.0-dev"

// release is set by the linker (-X) for builds with an explicit version.
var release string

// Version returns the build information of this program.
var Version = sync.OnceValue(func() Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{GoVersion: runtime.Version()}
	}

	b := BuildOf(info)
	b.Version = cmp.Or(release, b.Version)
	return b
})

// pseudoVersion matches the time and the commit in the version that Go gives to a commit without a tag:
//
//	v0.0.0-20261229034006-8ff0775b33f4
//	v0.4.1-0.20261229034006-8ff0775b33f4+dirty
var pseudoVersion = regexp.MustCompile(`\d{14}-[0-9a-f]{12}(\+dirty)?$`)

// BuildOf reads what the Go toolchain has put into a binary. The version is the commit's tag, or
// else Unreleased and the commit. Two commits must not share a version, because core nodes of one
// version expect each other to store the same bytes.
func BuildOf(info *debug.BuildInfo) Build {
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	b := Build{Revision: settings["vcs.revision"], Time: settings["vcs.time"], Go: info.GoVersion}

	switch moduleVersion := info.Main.Version; {
	case pseudoVersion.MatchString(moduleVersion):
		b.Version = Unreleased + "." + pseudoVersion.FindString(moduleVersion)
	case moduleVersion != "" && moduleVersion != "(devel)":
		b.Version = moduleVersion
	case b.Revision != "":
		b.Version = Unreleased + "-" + b.Revision[:min(12, len(b.Revision))]
	default:
		b.Version = Unreleased
	}

	if b.Revision != "" && settings["vcs.modified"] == "true" {
		b.Revision += "+dirty"
	}
	return b
}
