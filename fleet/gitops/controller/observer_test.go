package controller

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// A version that breaks a bound is rolled back, also if it keeps the canary from connecting.
func TestBrokenBoundNeedsNoOtherMeasurement(t *testing.T) {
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

// losingCanary has lost a message since every time that it is asked about.
type losingCanary struct{ since []time.Time }

func (*losingCanary) Close() {}

func (c *losingCanary) Account(_ string, since time.Time) (known bool, figures string, broken []string) {
	c.since = append(c.since, since)
	return true, "9 of 10", []string{"a message was lost"}
}

func TestCanaryCountsWhileMetricsCannotBeRead(t *testing.T) {
	c := &losingCanary{}
	f := &spec.Fleet{Regions: []spec.Region{{Name: "eu", Clusters: []spec.Cluster{{Name: "eu-1", Context: "eu-1"}}}}}
	e := &observer{fleet: f, kubeconfig: filepath.Join(t.TempDir(), "missing"), canary: c}
	w, began := &window{}, time.Now()
	for range 2 {
		if g := e.evaluate(t.Context(), "eu", "eu-1", spec.Gate{Errors: 1, Canary: true}, w); !g.Known || len(g.Broken) != 1 {
			t.Fatalf("the gate is %+v", g)
		}
	}
	if c.since[0].Before(began) || !c.since[1].Equal(c.since[0]) {
		t.Errorf("the canary was asked since %v; want the first attempt both times", c.since)
	}
}

func TestGateWithoutBoundsReportsUnreadEdges(t *testing.T) {
	f := &spec.Fleet{Regions: []spec.Region{{Name: "eu", Clusters: []spec.Cluster{{Name: "eu-1", Context: "eu-1"}}}}}
	e := &observer{fleet: f, kubeconfig: filepath.Join(t.TempDir(), "missing")}
	if g := e.evaluate(t.Context(), "eu", "eu-1", spec.Gate{}, &window{}); !g.Known || !strings.Contains(g.Figures, "not checked") {
		t.Errorf("the gate is %+v", g)
	}
}
