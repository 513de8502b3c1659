package problem

import (
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type verdicts = map[uint64]*rpc.Experience

// measuredCluster has the edges 1 and 2 in region a. Each of its first nodes knows some verdicts.
func measuredCluster(down int, byNode ...verdicts) *rpc.ClusterStatusResponse {
	status := cluster("abc", down)
	status.State.Edges = []*rpc.Edge{{Name: "e1", Region: "a", Incarnation: 1}, {Name: "e2", Region: "a", Incarnation: 2}}
	for i, known := range byNode {
		status.Nodes[i].KnownProblems.Experiences = known
	}
	return status
}

func TestServiceOfRegions(t *testing.T) {
	idle := &rpc.Experience{Refused: 500}
	good := &rpc.Experience{Users: 5}
	late := &rpc.Experience{Users: 5, Symptoms: []string{"late"}, ReportAgeMs: 3000}

	for name, tc := range map[string]struct {
		status      *rpc.ClusterStatusResponse
		want        string
		wantHealthy bool
	}{
		"only a bot":            {measuredCluster(0, verdicts{1: idle, 2: idle}), "a:idle b:idle c:idle", true},
		"users on one edge":     {measuredCluster(0, verdicts{1: good}, verdicts{2: idle}), "a:good b:idle c:idle", true},
		"one edge is silent":    {measuredCluster(0, verdicts{1: good}), "a:unknown b:idle c:idle", false},
		"the other one suffers": {measuredCluster(0, verdicts{1: late}), "a:degraded b:idle c:idle", false},
		"an outdated report":    {measuredCluster(0, verdicts{1: late, 2: good}, verdicts{1: good, 2: late}), "a:good b:idle c:idle", true},
		"a region is lost":      {measuredCluster(1, verdicts{1: good, 2: good}), "a:good b:unknown c:unknown", false},
		"no cluster":            {&rpc.ClusterStatusResponse{}, "", false},
	} {
		summary := Summarize(tc.status, time.Unix(1000, 0))

		var states []string
		for _, region := range summary.Service {
			states = append(states, region.Region+":"+region.State)
		}
		if got := strings.Join(states, " "); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if got := summary.Healthy(); got != tc.wantHealthy {
			t.Errorf("%s: got healthy = %t", name, got)
		}
	}
}

func TestSymptomsComeBeforeCauses(t *testing.T) {
	status := measuredCluster(2, verdicts{1: {AgeP90Ms: 5000}, 2: {AgeP90Ms: 3000, Symptoms: []string{"late"}}})

	got := List(status, time.Unix(1000, 0))[0]

	want := Item{
		Kind: ChatIsLate, Region: "a", Symptom: true, Runbook: ChatIsLate.Runbook(),
		Cause: "in a, on 1 of 2 edges (such as e2), chat arrives about 3s late",
	}
	if got != want {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

// People count as failed for longer than their attempts do.
func TestSymptomWithoutRecentFailuresNamesPeople(t *testing.T) {
	people := experience.Turnout{Tried: 12, Failed: 5, Refusal: "timeout"}
	figures := experience.Figures{Accepted: 9, Entered: 9, Entering: people, Speaking: people}

	for _, symptom := range []experience.Symptom{experience.Failing, experience.TurnedAway} {
		const want = "5 of the 12 who tried have not succeeded (reason: timeout)"
		if got := OfSymptom(symptom, figures).GetCause(); !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %q, want %q", symptom, got, want)
		}
	}
}
