package series_test

import (
	"math"
	"testing"
	"time"

	"gonum.org/v1/gonum/floats"

	"github.com/barrage-im/barrage/predictor/series"
)

var noon = time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)

func at(seconds float64, value float64) series.Point {
	return series.Point{At: noon.Add(time.Duration(seconds * float64(time.Second))), Value: value}
}

var nan = math.NaN()

func TestPointsComeOntoAGrid(t *testing.T) {
	for _, c := range []struct {
		name    string
		points  []series.Point
		want    []float64
		repairs series.Repairs
	}{
		{"none", nil, []float64{nan, nan, nan, nan}, series.Repairs{Missing: 4}},
		{"all", []series.Point{at(0, 1), at(60, 2), at(120, 3), at(180, 4)}, []float64{1, 2, 3, 4}, series.Repairs{}},
		{"a little late or early", []series.Point{at(2, 1), at(89, 2), at(91, 3), at(179.9, 4)}, []float64{1, 2, 3, 4}, series.Repairs{}},
		{"a gap", []series.Point{at(0, 1), at(180, 4)}, []float64{1, nan, nan, 4}, series.Repairs{Missing: 2}},
		{"twice", []series.Point{at(0, 1), at(60, 2), at(61, 7), at(120, 3), at(180, 4)}, []float64{1, 7, 3, 4}, series.Repairs{Duplicate: 1}},
		{"out of order", []series.Point{at(60, 2), at(0, 1), at(180, 4), at(120, 3)}, []float64{1, 2, 3, 4}, series.Repairs{Unordered: 2}},
		{"negative", []series.Point{at(0, 1), at(60, -2), at(120, 0), at(180, 4)}, []float64{1, nan, 0, 4}, series.Repairs{Negative: 1, Missing: 1}},
		{"not finite", []series.Point{at(0, nan), at(60, math.Inf(1)), at(120, math.Inf(-1)), at(180, 4)}, []float64{nan, nan, nan, 4}, series.Repairs{NotFinite: 3, Missing: 3}},
		{"outside", []series.Point{at(-31, 9), at(-29, 1), at(60, 2), at(120, 3), at(180, 4), at(211, 9)}, []float64{1, 2, 3, 4}, series.Repairs{Outside: 2}},
	} {
		got, repairs := series.Grid(c.points, noon, time.Minute, 4)
		if !floats.Same(got, c.want) || repairs != c.repairs {
			t.Errorf("%s: %v, %+v; want %v, %+v", c.name, got, repairs, c.want, c.repairs)
		}
	}
}
