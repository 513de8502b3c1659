package arima_test

import (
	"encoding/csv"
	"encoding/json"
	"os"
	"strconv"
	"testing"

	"github.com/barrage-im/barrage/predictor/study/shared"
)

// sharedDir returns the folder of the forecasting data beside the project. It skips the
// test if there is none.
func sharedDir(t testing.TB) string {
	t.Helper()
	dir, _ := shared.Dir() // a wrong BARRAGE_SHARED fails the test later
	if dir == "" {
		t.Skip("SKIPPED: shared/data/forecast is not beside the project and BARRAGE_SHARED is not set; only the small reference files are compared")
	}
	return dir
}

func readJSON(t testing.TB, path string, to any) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, to); err != nil {
		t.Fatal(err)
	}
}

// readValues returns the last column of a file. Texts that are not numbers become missing
// samples.
func readValues(t testing.TB, path string) []float64 {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	rows, err := csv.NewReader(f).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	var out []float64
	for _, row := range rows[1:] {
		v, err := strconv.ParseFloat(row[len(row)-1], 64)
		if err != nil {
			v = nan
		}
		out = append(out, v)
	}
	return out
}
