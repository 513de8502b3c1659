package cmd

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/predictor"
	"github.com/barrage-im/barrage/predictor/study/sim"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestSimulateWithoutAFileReplaysAShow(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Chdir(t.TempDir())
	out, remarks, err := call(t, "", "simulate", "--json", "--season", "day")
	var r showReport
	if err != nil || json.Unmarshal([]byte(out), &r) != nil || len(r.Autoscalers) != 3 {
		t.Fatal(err, out)
	}
	for _, late := range r.Autoscalers[:2] {
		if late.Lag < 90 || late.Waited < 50_000 {
			t.Errorf("the show was foreseen: %+v", late)
		}
	}
	if a := r.Autoscalers[2]; a.Lag != 0 || a.Waited != 0 || a.PodMinutes > r.Autoscalers[0].PodMinutes {
		t.Errorf("the ensemble is late, or costs more than the HPA: %s", out)
	}
	if b, err := os.ReadFile(showPlot); err != nil || !strings.Contains(string(b), "clients waiting") {
		t.Errorf("no picture: %v", err)
	}
	if !strings.Contains(remarks, "--season has no effect") {
		t.Errorf("no warning: %q", remarks)
	}
}

// Replays of files run the capacity policy without the rest of the service, because that is much faster.
func TestReplayDecidesLikeTheService(t *testing.T) {
	need.Tier(t, need.Slow)
	trace, err := showTrace()
	if err != nil {
		t.Fatal(err)
	}
	trace.Seasons = []int{1440, 10080}
	const perPod = 500
	s := sim.Settings{StartupSeconds: 90, DrainSeconds: 120, Min: 2}
	service, err := servicePolicy(trace, predictor.Default().Forecast, perPod, s)
	if err != nil {
		t.Fatal(err)
	}
	own, err := new(simulateOptions).replayPredictor(trace, perPod, s)
	if err != nil {
		t.Fatal(err)
	}
	if want := sim.ReplayAll(trace, perPod, s, service)[0].Ready; !slices.Equal(own.ready, want) {
		t.Errorf("ready pods:\n%v\nwith the service:\n%v", own.ready, want)
	}
}
