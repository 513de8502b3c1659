package main

import (
	"errors"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A raceMode says which tests run under the race detector.
type raceMode string

const (
	raceOff  raceMode = "off"
	raceAuto raceMode = "auto" // those of the servers in which it can find something; the others run without it
	raceOnly raceMode = "only" // those of all parts in which it can find something; the others do not run
)

func (m *raceMode) set(text string) error {
	*m = raceMode(text)
	if *m != raceOff && *m != raceAuto && *m != raceOnly {
		return errors.New("want off, auto or only")
	}
	return nil
}

// serverParts are the top-level folders of the servers. The tests of the other parts mostly compute,
// render manifests, or run these servers once more.
var serverParts = []string{"core", "edge-node", "federation", "protocol"}

// selects reports whether a test runs under the race detector in this mode.
func (m raceMode) selects(p *pkg, t test) bool {
	canFindRace := p.concurrent && !p.noRace && t.inRaceBuild
	if m == raceOff || !canFindRace {
		return false
	}

	part, _, _ := strings.Cut(strings.TrimPrefix(p.folder, "./"), "/")
	if slices.Contains(serverParts, part) {
		return true
	}

	// Edges share their filters between goroutines. The fleet and the predictor are left to
	// raceOnly, because the Kubernetes libraries would have to be compiled a second time.
	return t.tier == need.Quick && (part == "filter" || m == raceOnly)
}

// uninstrumented are the packages that are compiled without the race detector, which makes code ten times slower:
// numerical code, the arithmetic of TLS handshakes, YAML libraries and third-party API types.
var uninstrumented = []string{
	"./predictor/arima",
	"./predictor/capacity",
	"./predictor/emd",
	"./predictor/forecast",
	"crypto/internal/fips140/edwards25519/...",
	"crypto/internal/fips140/mlkem",
	"crypto/internal/fips140/nistec/...",
	"github.com/envoyproxy/...",
	"go.yaml.in/...",
	"gonum.org/...",
	"k8s.io/api/...",
	"sigs.k8s.io/kustomize/...",
}

// raceEnvironment is what a build for the race detector needs besides its flags.
var raceEnvironment = []string{
	"CGO_ENABLED=1",

	// In an uninstrumented package, the compiler would call special allocators for small objects. Those do not
	// tell the detector that the memory is new, so it would report a race with whoever had that memory before.
	"GOEXPERIMENT=nosizespecializedmalloc",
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
