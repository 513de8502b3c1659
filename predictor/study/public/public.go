// Package public reads the public time series for tests whose names end with OnPublicSeries.
// The data is not in the repository: docs/results/predictor.md says where it comes from.
package public

import (
	"encoding/csv"
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/barrage-im/barrage/predictor/study/sim"
)

// Path returns the path of a file of the data, which is in the folder that BARRAGE_SERIES
// names. Without that variable it skips the test.
func Path(t testing.TB, name string) string {
	t.Helper()
	dir := os.Getenv("BARRAGE_SERIES")
	if dir == "" {
		t.Skip("needs the public series: make test-series SERIES=FOLDER")
	}
	return filepath.Join(dir, name)
}

// Config is the part of config.json about autoscaling.
type Config struct {
	Settings struct {
		Startup []int `json:"startup_s"`
		Drain   int   `json:"drain_s"`
		Min     int   `json:"min"`
	} `json:"autoscale_settings"`
	Traces map[string]TraceConfig `json:"autoscale"`
}

// TraceConfig is one trace of Config.
type TraceConfig struct {
	Step int `json:"step_s"`
	Day  int `json:"m"` // steps
	Week int `json:"w"`
	Test int `json:"test"`
}

// ReadJSON reads any JSON file, also one of testdata.
func ReadJSON(t testing.TB, path string, into any) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(b, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Columns reads a CSV file of the data, without its header. Cells that are not numbers,
// such as times and R's NA, become NaN.
func Columns(t testing.TB, name string) [][]float64 {
	t.Helper()
	f, err := os.Open(Path(t, name+".csv"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	rows, err := csv.NewReader(f).ReadAll()
	if err != nil {
		t.Fatal(name, err)
	}
	columns := make([][]float64, len(rows[0]))
	for _, row := range rows[1:] {
		for c, cell := range row {
			v, err := strconv.ParseFloat(cell, 64)
			if err != nil {
				v = math.NaN()
			}
			columns[c] = append(columns[c], v)
		}
	}
	return columns
}

// Values returns the last of the Columns.
func Values(t testing.TB, name string) []float64 {
	t.Helper()
	columns := Columns(t, name)
	return columns[len(columns)-1]
}

// Trace reads one trace.
func Trace(t testing.TB, name string, c TraceConfig) *sim.Trace {
	t.Helper()
	trace, err := sim.NewTrace(name, Values(t, name), c.Step, c.Test, []int{c.Day, c.Week}, sim.DefaultNoise)
	if err != nil {
		t.Fatal(err)
	}
	return trace
}
