package series

import (
	"testing"
	"time"
)

func TestOutlierDetection(t *testing.T) {
	for name, c := range map[string]struct {
		samples []float64
		want    string
	}{
		"one that is absurd":         {[]float64{5, 1e12, 5, 5}, ".?.."},
		"a jump that lasts":          {[]float64{5, 500, 500, 500, 500}, ".??.."},
		"a large rise":               {[]float64{5, 45, 400}, "..."},
		"a height that was seen":     {[]float64{500, 5, 5, 900}, "...."},
		"the first load":             {[]float64{0, 0, 500}, "..."},
		"what comes again and again": {[]float64{5, 150, 5, 150, 5, 150}, ".?.?.."},
	} {
		o, got := NewOutliers(time.Minute), ""
		for _, y := range c.samples {
			got += map[bool]string{true: "?", false: "."}[o.Doubts(y)]
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
