//go:build unix

package restless

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/kotlin"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const (
	defaultSeeds = "1-4"

	// maxViewers play at once. Each has up to two keys, and a key set can have 256.
	maxViewers = 40
)

// An sdk says how to start its driver.
type sdk struct {
	name  string
	build func(t *testing.T) (command []string)
}

var sdks = []sdk{
	{name: "javascript", build: buildJavaScript},
	{name: "go", build: buildGo},
	{name: "dart", build: buildDart},
	{name: "kotlin", build: func(t *testing.T) []string { return kotlin.Driver(t, "Restless") }},
}

// TestRestlessViewer plays the seeds in BARRAGE_SEEDS with each SDK, all on one cluster.
func TestRestlessViewer(t *testing.T) {
	need.Tier(t, need.Long)
	seeds, err := rig.ParseSeeds(cmp.Or(os.Getenv("BARRAGE_SEEDS"), defaultSeeds))
	succeed(t, err)

	site := startSite(t)
	slots := make(chan struct{}, maxViewers)

	// The viewers mostly wait, so they are not subject to the limit of t.Parallel.
	var running sync.WaitGroup
	for _, sdk := range sdks {
		running.Go(func() {
			t.Run(sdk.name, func(t *testing.T) { playSeeds(t, site, sdk, seeds, slots) })
		})
	}

	finished := make(chan struct{})
	go func() {
		running.Wait()
		close(finished)
	}()
	defer func() { <-finished }()
	site.restores.serve(finished, func() { site.restore(t) })
}

func playSeeds(t *testing.T, site *site, sdk sdk, seeds []uint64, slots chan struct{}) {
	command := sdk.build(t)

	var running sync.WaitGroup
	for _, seed := range seeds {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				site.restores.enter()
				t.Cleanup(site.restores.leave) // after its rooms are removed
				startViewer(t, site, sdk, command, seed).play()
			})
		})
	}
	running.Wait()
}

func buildJavaScript(t *testing.T) []string {
	const sdkDir = "../../../protocol/js"
	node := need.Program(t, "node")
	need.NPM(t, sdkDir)

	bundle := filepath.Join(t.TempDir(), "app.mjs")
	compile(t, sdkDir+"/node_modules/.bin/esbuild", "app.ts", "--bundle", "--format=esm", "--platform=node", "--outfile="+bundle)
	return []string{node, "--no-warnings", bundle}
}

func buildGo(t *testing.T) []string {
	program, err := os.Executable()
	succeed(t, err)
	return []string{program, appArgument}
}

// buildDart compiles ahead of time, as for a phone. From source, each viewer would take seconds to start.
func buildDart(t *testing.T) []string {
	program := filepath.Join(t.TempDir(), "app")
	compile(t, need.Program(t, "dart"), "compile", "exe", "../../../protocol/dart/test/drivers/restless.dart", "--output", program)
	return []string{program}
}

func compile(t *testing.T, compiler string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), compiler, args...)
	cmd.Env = append(os.Environ(), "DASH__SUPPRESS_ANALYTICS=true")
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("compile the driver: %v\n%s", err, output)
	}
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
