package predictor

import (
	"fmt"
	"testing"
)

func TestCostsFollowConnectionsRoughly(t *testing.T) {
	for name, c := range map[string]struct {
		edges []edge
		limit int
		want  string // pod:cost
	}{
		"nobody":              {nil, 10, "[]"},
		"new, nobody on it":   {[]edge{{"a", 0, 0}}, 10, "[]"},
		"new, one on it":      {[]edge{{"a", 1, 0}}, 10, "[a:1]"},
		"a quarter more":      {[]edge{{"a", 1000, 750}}, 10, "[]"},
		"more than that":      {[]edge{{"a", 1001, 750}}, 10, "[a:1001]"},
		"a quarter fewer":     {[]edge{{"a", 750, 1000}}, 10, "[]"},
		"fewer than that":     {[]edge{{"a", 749, 1000}}, 10, "[a:749]"},
		"drained":             {[]edge{{"a", 0, 20_000}}, 10, "[a:0]"},
		"by hand, below zero": {[]edge{{"a", 0, -1}}, 10, "[a:0]"},
		"the most wrong first": {
			[]edge{{"few", 10, 0}, {"right", 20_000, 19_000}, {"many", 20_000, 0}, {"gone", 100, 5_000}}, 2, "[many:20000 gone:100]",
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := []string{}
			for _, e := range recost(c.edges, c.limit) {
				got = append(got, fmt.Sprintf("%s:%d", e.pod, e.cost))
			}
			if fmt.Sprint(got) != c.want {
				t.Errorf("%v is written, want %s", got, c.want)
			}
		})
	}
}
