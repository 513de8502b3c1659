package controller

import (
	"path/filepath"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

func TestCanaryRunsOnlyAfterFirstWave(t *testing.T) {
	// The region has no endpoints, so the canary connects to nothing.
	f := &spec.Fleet{
		Regions: []spec.Region{{Name: "eu", Clusters: []spec.Cluster{{Name: "eu-1", Context: "eu-1"}}}},
		Waves:   []spec.Wave{{Regions: []string{"eu"}, Gate: spec.Gate{Canary: true}}},
	}
	options := Options{Access: Access{Kubeconfig: filepath.Join(t.TempDir(), "missing")}}
	obs, err := options.observer(&rollout.Repo{}, f)
	if err != nil {
		t.Fatal(err)
	}
	defer obs.close()

	obs.observe(t.Context(), nil)
	if obs.canary != nil {
		t.Error("a canary runs before the first wave")
	}

	moved := []rollout.Moved{{Commit: "a"}}
	obs.observe(t.Context(), moved)
	first := obs.canary
	obs.observe(t.Context(), moved)
	if first == nil || obs.canary != first {
		t.Errorf("got the canaries %p and %p, want one for the whole rollout", first, obs.canary)
	}
}
