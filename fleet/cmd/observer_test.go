package cmd

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/rollout"
)

// A version that breaks a bound is rolled back, also if it keeps the canary from connecting.
func TestABrokenBoundNeedsNoOtherMeasurement(t *testing.T) {
	good, bad, missing := rollout.Gate{Known: true}, rollout.Gate{Known: true, Broken: []string{"too slow"}}, rollout.Gate{}
	for _, c := range []struct {
		name            string
		metrics, canary rollout.Gate
		window          time.Duration
		known           bool
		broken          int
	}{
		{"both are good", good, good, time.Second, true, 0},
		{"both are bad", bad, bad, time.Second, true, 2},
		{"good metrics without the canary", good, missing, time.Hour, false, 0},
		{"a good canary without metrics", missing, good, time.Hour, false, 0},
		{"a bad canary without metrics", missing, bad, time.Second, true, 1},
		{"bad metrics before the canary's verdict", bad, missing, time.Second, false, 1},
		{"bad metrics, and the canary never connects", bad, missing, canaryWait, true, 1},
	} {
		if g := combine(c.metrics, c.canary, c.window); g.Known != c.known || len(g.Broken) != c.broken {
			t.Errorf("%s: %+v", c.name, g)
		}
	}
}
