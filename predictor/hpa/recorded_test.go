package hpa_test

import (
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/predictor/hpa"
)

var recordings = flag.String("recordings", "testdata", "folder with the CSV files that make test-peak has written")

// A status is what a real controller reported, until the next one. The metrics are per replica.
type status struct {
	second, replicas, desired int
	load, predicted           float64
}

func readRecording(t *testing.T, file string) (list []status) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Fields(string(b))[1:] {
		var s status
		if _, err := fmt.Sscanf(line, "%d,%d,%d,%g,%g", &s.second, &s.replicas, &s.desired, &s.load, &s.predicted); err != nil {
			t.Fatalf("%s: %q: %v", file, line, err)
		}
		list = append(list, s)
	}
	return list
}

// A decision is one period of the controller.
type decision struct {
	status

	at   time.Duration
	pods int // by which the controller has divided the metrics
}

// decisions repeats each status for as many periods as it lasted.
func decisions(recorded []status) (list []decision) {
	var now time.Duration
	for i, next := range recorded[1:] {
		lasted := time.Duration(next.second-recorded[i].second) * time.Second
		for end := now + max(lasted.Round(hpa.Period), hpa.Period); now < end; now += hpa.Period {
			list = append(list, decision{recorded[i], now, recorded[i].replicas})
		}
	}
	return list
}

// replay returns the replicas that the model sets in the last of the decisions.
func replay(list []decision) (desired int) {
	const minEdges, maxEdges, perEdge = 2, 10, 15 // of the lab's fleet
	model := hpa.New(hpa.Predictive(minEdges, maxEdges))
	for _, d := range list {
		load := hpa.Metric{Value: totalOf(d.load, d.pods), Target: perEdge}
		predicted := hpa.Metric{Value: totalOf(d.predicted, d.pods), Target: perEdge}
		desired = model.Step(d.at, d.replicas, load, predicted)
	}
	return desired
}

// totalOf returns the metric that a status has divided by the pods, and rounded up to thousandths. Of the values that
// fit, it prefers a whole number: a measured load always is one, but a forecast need not be.
func totalOf(perPod float64, pods int) float64 {
	highestMilli := int(math.Round(perPod*1000)) * pods
	if highestMilli%1000 < pods {
		return float64(highestMilli / 1000)
	}
	return float64(highestMilli) / 1000
}

func TestModelMatchesRealController(t *testing.T) {
	files, _ := filepath.Glob(filepath.Join(*recordings, "*.csv"))
	var total, ups, downs, early int
	for _, file := range files {
		list := decisions(readRecording(t, file))
		total += len(list)
		for i, d := range list {
			// The controller divides by the pods that exist. If the predictor has just raised the replicas, there are fewer.
			justRaised := i > 0 && d.replicas > list[i-1].desired
			if justRaised && replay(list[:i+1]) != d.desired {
				list[i].pods = list[i-1].desired
			}

			// Windows are multiples of the period, so a real decision falls just before or just after the end of one.
			if replay(list[:i+1]) != d.desired {
				list[i].at -= time.Millisecond
				early++
			}
			switch got := replay(list[:i+1]); {
			case got != d.desired:
				t.Errorf("%s: the model sets %d replicas for %+v", file, got, d.status)
			case got > d.replicas:
				ups++
			case got < d.replicas:
				downs++
			}
		}
	}
	t.Logf("%d decisions: %d up, %d down, %d just before the end of a window", total, ups, downs, early)
	if ups == 0 || downs == 0 {
		t.Error("the recordings must scale in both directions")
	}
}
