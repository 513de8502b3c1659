package cmd

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/predictor/series"
)

// loadTable returns 100 samples at an interval, followed by some without a value.
func loadTable(seconds, missing int) string {
	var b strings.Builder
	b.WriteString("time,value\n")
	for i := range 100 + missing {
		fmt.Fprintf(&b, "%d,", 1790000040+seconds*i)
		if i < 100 {
			fmt.Fprint(&b, 1000+i*i%37)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func TestSimulateAcceptsAnyInterval(t *testing.T) {
	for _, seconds := range []int{1, 10, 70, 427} {
		_, remarks, err := call(t, loadTable(seconds, 0), "simulate", "-", "--startup", "90s")
		if err != nil || !strings.Contains(remarks, "resampled") {
			t.Errorf("%d s: %v, %q", seconds, err, remarks)
		}
	}
}

func TestSimulateDropsMissingEnd(t *testing.T) {
	want, _, _ := call(t, loadTable(60, 0), "simulate", "-")
	got, remarks, err := call(t, loadTable(60, 20), "simulate", "-")
	if err != nil || got != want || !strings.Contains(remarks, "20 missing samples at") {
		t.Errorf("%v, %q:\n%s\nwant:\n%s", err, remarks, got, want)
	}
}

func TestSimulatePlotsWithDefaults(t *testing.T) {
	path := filepath.Join(t.TempDir(), "replicas.svg")
	_, _, err := call(t, loadTable(60, 0), "simulate", "-", "--plot", path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); err != nil {
		t.Error(err)
	}
}

func TestResampleWeightsByTime(t *testing.T) {
	got := resample(series.Series{Step: 20 * time.Second, Values: []float64{30, 60, 90}}, 15*time.Second).Values
	if want := []float64{30, 50, 70, 90}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
