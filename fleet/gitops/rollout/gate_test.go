package rollout

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
)

func TestBlockedGateDelaysNextWaveButNotSoak(t *testing.T) {
	plan := Plan{Waves: []Wave{{Clusters: []string{"eu-1"}, Soak: time.Minute}, {Clusters: []string{"us-1"}}}, Timeout: time.Hour}
	began := time.Unix(1e9, 0)
	moved := []Moved{{Commit: "a", At: began, Revisions: []string{"a"}}}
	ready := Observation{Known: true, Parts: []Part{{Applied: "a", Ready: true}}, Gate: Gate{Known: true}}
	blocked := ready
	blocked.Gate.BlockedBy = "measuring"

	for _, cluster := range []string{"eu-1", "us-1"} {
		seen := map[string]Observation{"eu-1": ready, "us-1": ready}
		seen[cluster] = blocked
		action := Decide(plan, moved, seen, began, began.Add(2*time.Minute))

		wantEqual(t, "action", action.Kind, Wait)
		wantEqual(t, "reason", action.Reason, cluster+": measuring")
		wantEqual(t, "start of the soak", action.HealthySince, began)
	}
}

func TestBaselineIsReadFromWaveCommit(t *testing.T) {
	const baseline = `{"eu-1":{"users":10}}`
	change := Change{Subject: "a wave", Trailers: Trailers{Rollout: "r", Waves: 1, Before: baseline}}

	records, err := readRecords([]gitrepo.Commit{{Hash: "a", Message: change.message()}}, func(string) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "baseline", records[0].Moved[0].Before, baseline)
}
