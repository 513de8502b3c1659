package main

import (
	"errors"
	"go/build"
	"path/filepath"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A raceMode says which tests run under the race detector.
type raceMode string

const (
	raceOff  raceMode = "off"
	raceAuto raceMode = "auto" // those in which it can find something; the others run without it
	raceOnly raceMode = "only" // the same tests; the others do not run
)

func (m *raceMode) set(text string) error {
	*m = raceMode(text)
	if *m != raceOff && *m != raceAuto && *m != raceOnly {
		return errors.New("want off, auto or only")
	}
	return nil
}

// serverParts are the top-level folders whose slow tests use the race detector too. Those of the
// other parts mostly compute, render manifests, or run these servers once more.
var serverParts = []string{"core", "edge-node", "federation", "protocol"}

// canFindRace reports whether a test is worth running under the race detector.
func canFindRace(p *pkg, t test) bool {
	if !p.concurrent || p.noRace || !t.inRaceBuild {
		return false
	}

	part, _, _ := strings.Cut(strings.TrimPrefix(p.folder, "./"), "/")
	return t.tier == need.Quick || slices.Contains(serverParts, part)
}

// uninstrumented are the packages that are compiled without the race detector, which makes code ten times slower:
// numerical code, YAML libraries and third-party API types.
var uninstrumented = []string{
	"./predictor/arima",
	"./predictor/capacity",
	"./predictor/emd",
	"./predictor/forecast",
	"github.com/envoyproxy/...",
	"go.yaml.in/...",
	"gonum.org/...",
	"k8s.io/api/...",
	"sigs.k8s.io/kustomize/...",
}

// raceFlags returns the build flags for the race detector.
func raceFlags() []string {
	// The detector needs cgo, and with cgo Pebble would use the C implementation of zstd. The tag pebblegozstd
	// selects the Go implementation, which is the one that we ship.
	flags := []string{"-race", "-tags=grpcnotrace,pebblegozstd"}

	for _, pattern := range uninstrumented {
		flags = append(flags, "-gcflags="+pattern+"=-race=false -dwarf=false")
	}
	return flags
}

// inRaceBuild reports whether a file's build constraints allow the race detector.
func inRaceBuild(file string) (bool, error) {
	raceBuild := build.Default
	raceBuild.BuildTags = []string{"race"}
	return raceBuild.MatchFile(filepath.Split(file))
}
