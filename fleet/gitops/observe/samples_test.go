package observe

import (
	"math"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
)

func TestEdgeMetricsAreRead(t *testing.T) {
	page := `# TYPE barrage_edge_published_total counter
barrage_edge_published_total 10
# TYPE barrage_edge_connections gauge
barrage_edge_connections 3
# TYPE barrage_edge_refused_total counter
barrage_edge_refused_total{reason="timeout"} 2
barrage_edge_refused_total{reason="forbidden"} 5
# TYPE barrage_edge_closed_total counter
barrage_edge_closed_total{reason="slow_consumer"} 1
# TYPE barrage_edge_publish_seconds histogram
barrage_edge_publish_seconds_bucket{le="0.01"} 8
barrage_edge_publish_seconds_bucket{le="+Inf"} 10
barrage_edge_publish_seconds_sum 1
barrage_edge_publish_seconds_count 10
`
	s, err := readSample([]byte(page))
	if err != nil || s.Published != 10 || s.Connected != 3 || s.Refused["timeout"] != 2 || s.Closed["slow_consumer"] != 1 {
		t.Fatalf("%+v %v", s, err)
	}
	if len(s.Latency) != 2 || s.Latency[0].Count != 8 || !math.IsInf(s.Latency[1].UpTo, 1) {
		t.Errorf("%+v", s.Latency)
	}
	for _, bad := range []string{"", "{", "barrage_edge_connections 3\n"} {
		if _, err := readSample([]byte(bad)); err == nil || !strings.Contains(err.Error(), "not a page of") {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestCoreLevelsAreRead(t *testing.T) {
	const core = "# TYPE barrage_core_edges gauge\nbarrage_core_edges 1\n"
	for page, want := range map[string]rollout.Levels{
		core: {Used: 1, Understood: 1}, // the first release
		core + "# TYPE barrage_core_level gauge\nbarrage_core_level 2\n# TYPE barrage_core_level_understood gauge\nbarrage_core_level_understood 3\n": {Used: 2, Understood: 3},
		"{": {},
		"":  {},
	} {
		if got := readLevels([]byte(page)); got != want {
			t.Errorf("%q: %+v, want %+v", page, got, want)
		}
	}
	lowest := rollout.Levels{}.With(rollout.Levels{Used: 2, Understood: 3}).With(rollout.Levels{}).With(rollout.Levels{Used: 1, Understood: 2})
	if lowest != (rollout.Levels{Used: 2, Understood: 2}) {
		t.Errorf("combined levels: %+v", lowest)
	}
}
