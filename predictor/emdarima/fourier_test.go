package emdarima

import (
	"math"
	"testing"
)

// With a season of four steps, the second harmonic has no sine. A column of zeros would make the fit fail.
func TestDailyCourseOfShortSeasonIsContinued(t *testing.T) {
	part := []float64{3, -1, 0, -2, 3, -1, 0, -2}
	course, err := daily(part, 4, 4)
	if err != nil {
		t.Fatal(err)
	}
	if len(course) != len(part)+4 {
		t.Fatalf("%d steps, want %d", len(course), len(part)+4)
	}
	for i, v := range course {
		if math.Abs(v-part[i%4]) > 1e-9 {
			t.Errorf("step %d: %f, want %f", i, v, part[i%4])
		}
	}
}
