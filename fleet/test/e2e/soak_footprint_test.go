package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
)

// keepsRising reports whether the floor of a series rises by more than slack from its first third to the second, and
// again to the last. Work in progress only adds to a sample, so the lowest one shows best what stays. A single step,
// as when a table doubles, is not a trend.
func keepsRising(series []int, slack int) (floors [3]int, rising bool) {
	for i := range floors {
		floors[i] = slices.Min(series[i*len(series)/3 : (i+1)*len(series)/3])
	}
	return floors, floors[1]-floors[0] > slack && floors[2]-floors[1] > slack
}

func TestOnlyASeriesThatKeepsRisingIsALeak(t *testing.T) {
	for name, c := range map[string]struct {
		at   func(i int) int
		leak bool
	}{
		"flat":                    {func(int) int { return 0 }, false},
		"falling":                 {func(i int) int { return -10 * i }, false},
		"one step":                {func(i int) int { return i / 70 * 5000 }, false},
		"sawtooth":                {func(i int) int { return i % 20 * 100 }, false},
		"ever higher peaks":       {func(i int) int { return i % 2 * i * 100 }, false},
		"slow leak":               {func(i int) int { return 4 * i }, true},
		"leak in steps":           {func(i int) int { return i / 40 * 300 }, true},
		"leak beneath a sawtooth": {func(i int) int { return 5*i + i%10*500 }, true},
	} {
		noise, series := rand.New(rand.NewPCG(1, 2)), make([]int, 150)
		for i := range series {
			series[i] = 10_000 + c.at(i) + noise.IntN(200)
		}
		if floors, rising := keepsRising(series, 100); rising != c.leak {
			t.Errorf("%s: rising is %t, with the floors %v", name, rising, floors)
		}
	}
}

// The slack of keepsRising for each kind of series. Raft's pools of connections fill whenever the machine stalls, and
// keep up to 24 connections of a node.
const (
	slackHeapKB      = 256
	slackGoroutines  = 10
	slackDescriptors = 8
)

// fineHeapProfile makes sure that a heap profile has all large objects.
const fineHeapProfile = "GODEBUG=memprofilerate=65536"

// boundedBuffers matches the stacks of the allocations that liveHeap leaves out.
var boundedBuffers = regexp.MustCompile(`pebble.*newMemTable|segment\.\(\*Writer\)\.appendEntry|bufio\.New.*\n.*raft\.\(\*NetworkTransport\)`)

// A footprint contains the samples of a process since the warm-up.
type footprint struct {
	*rig.Process
	heapKB, goroutines, descriptors []int
	firstProfile                    string
}

// sample measures the process, and returns its cell of the table.
func (f *footprint) sample(t *testing.T, counts bool) string {
	t.Helper()
	heapKB := liveHeap(t, f.Process) >> 10
	goroutines, descriptors := int(metric(t, f.Process, "go_goroutines")), int(metric(t, f.Process, "process_open_fds"))
	if goroutines == 0 || descriptors == 0 {
		t.Fatalf("%s does not report its goroutines and descriptors on this system; run the soak on Linux", f.Name)
	}
	if counts {
		f.heapKB, f.goroutines, f.descriptors = append(f.heapKB, heapKB), append(f.goroutines, goroutines), append(f.descriptors, descriptors)
		if f.firstProfile == "" {
			f.firstProfile = page(t, f.Process, "/debug/pprof/heap")
		}
	}
	return fmt.Sprintf(" %9d %4d %4d", heapKB, goroutines, descriptors)
}

// liveHeap returns the bytes of a process's heap after a collection. It leaves out what may take hours to reach its
// limit: the memory tables of the state store, the index of a log's newest segment, and the buffers of Raft's
// connections, which are counted as descriptors.
func liveHeap(t *testing.T, p *rig.Process) (size int) {
	t.Helper()
	page(t, p, "/debug/pprof/heap?gc=1") // pools are emptied by the second collection
	profile := page(t, p, "/debug/pprof/heap?gc=1&debug=1")
	_, stats, _ := strings.Cut(profile, "# HeapAlloc = ")
	if _, err := fmt.Sscan(stats, &size); err != nil {
		t.Fatalf("read the heap of %s: %v", p.Name, err)
	}
	_, records, _ := strings.Cut(profile, "\n")
	for record := range strings.SplitSeq(records, "\n\n") {
		if boundedBuffers.MatchString(record) {
			var objects, bytes int
			if _, err := fmt.Sscanf(record, "%d: %d", &objects, &bytes); err != nil {
				t.Fatalf("read the heap of %s: %v", p.Name, err)
			}
			size -= bytes
		}
	}
	return size
}

// check fails the test if a series keeps rising, and then saves what is needed to find the cause.
func (f *footprint) check(t *testing.T) {
	t.Helper()
	if len(f.heapKB) < 9 {
		t.Fatalf("%d samples are too few for a verdict: the machine is too busy; raise MINUTES", len(f.heapKB))
	}
	evaluate := func(what string, series []int, slack int) bool {
		floors, rising := keepsRising(series, slack)
		t.Logf("%s, %s: the floors of the three thirds are %v", f.Name, what, floors)
		if rising {
			t.Errorf("%s, %s: it keeps rising, by more than %d in each third", f.Name, what, slack)
		}
		return rising
	}
	if evaluate("heap in KB", f.heapKB, slackHeapKB) {
		dir, err := os.MkdirTemp("", "barrage-soak-") //nolint:usetesting // it must outlast the test
		succeed(t, err)
		first, last := filepath.Join(dir, "first.pprof"), filepath.Join(dir, "last.pprof")
		succeed(t, os.WriteFile(first, []byte(f.firstProfile), 0o600))
		succeed(t, os.WriteFile(last, []byte(page(t, f.Process, "/debug/pprof/heap?gc=1")), 0o600))
		t.Logf("to see what has grown: go tool pprof -top -base %s %s", first, last)
	}
	if a, b := evaluate("goroutines", f.goroutines, slackGoroutines), evaluate("descriptors", f.descriptors, slackDescriptors); a || b {
		t.Logf("the metrics and goroutines of %s are in %s", f.Name, f.Dump(t.Context()))
	}
}
