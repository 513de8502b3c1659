package rollout

import (
	"strings"
	"testing"
	"time"
)

// Each case lets a job watch one moved wave for an hour.
func TestBlame(t *testing.T) {
	failEdge := func(o *Observation) {
		o.Parts[1].Ready = false
		o.Parts[1].Failed = true
	}
	neverReady := func(o *Observation) {
		failEdge(o)
		o.Parts[1].Applied = "main@sha1:old"
	}
	cutOff := func(o *Observation) { o.CutOff = "no such secret" }

	for name, c := range map[string]struct {
		eu, others    func(o *Observation)
		failingBefore bool
		changesFlux   bool
		after         time.Duration
		want          Blame
		wantText      string // empty: the rollout waits
	}{
		"a part never gets ready":    {eu: neverReady, want: BlameChange, wantText: "barrage-edge failed"},
		"it failed before the wave":  {eu: neverReady, failingBefore: true, want: BlameOther, wantText: "before the wave"},
		"it fails once it was ready": {eu: failEdge, after: plan.Timeout, want: BlameUnclear, wantText: "was ready"},
		"the change cuts Flux off":   {eu: cutOff, changesFlux: true, after: applyTimeout, want: BlameChange, wantText: "barrage fleet bootstrap"},
		"an image does not":          {eu: cutOff, after: applyTimeout, want: BlameUnclear, wantText: "Flux cannot fetch"},
		"all clusters are cut off":   {eu: cutOff, others: cutOff, changesFlux: true, after: applyTimeout, want: BlameUnclear, wantText: "Flux cannot fetch"},
		"it was cut off before": {after: plan.Timeout, want: BlameOther, wantText: "has not fetched the change", eu: func(o *Observation) {
			*o = readyAt("main@sha1:old")
			cutOff(o)
		}},
		"the canary never connects": {
			eu: func(o *Observation) { o.Gate = Gate{Missing: true, Figures: "no canary"} }, after: plan.Timeout, want: BlameUnknown, wantText: "could not be measured for 5m0s: no canary",
		},
		"the cluster is unreachable":  {eu: func(o *Observation) { *o = Observation{Why: "no route"} }, after: plan.Timeout, want: BlameUnclear, wantText: "no route"},
		"a person has suspended Flux": {eu: func(o *Observation) { *o = Observation{Held: true} }},
		"the gate waits out a peak":   {eu: func(o *Observation) { o.Gate = Gate{BlockedBy: "a peak"} }},
	} {
		t.Run(name, func(t *testing.T) {
			move := waveMovedAt(0, 0)
			if c.failingBefore {
				move.FailingBefore = []string{"eu-1"}
			}

			if c.changesFlux {
				move.ChangesFlux = []string{"eu-1"}
			}

			var job Job
			var action Action
			var took time.Duration
			for ; action.Kind == Wait && took < time.Hour; took += 10 * time.Second {
				seen := oldExcept("eu-1", change(readyAt("main@sha1:a"), func(o *Observation) {
					o.Fetched = "main@sha1:a"
					c.eu(o)
				}))
				if c.others != nil {
					seen["ap-1"] = change(seen["ap-1"], c.others)
				}

				job.setFailing(seen, start.Add(took))
				job.setDurations(seen, start.Add(took))
				action = Decide(plan, []Moved{move}, seen, action.HealthySince, start.Add(took))
			}

			if c.wantText == "" {
				wantEqual(t, "action", action.Kind, Wait)
				return
			}
			wantEqual(t, "action", action.Kind, Revert)
			wantEqual(t, "blame", action.Blame, c.want)
			if !strings.Contains(action.Reason, c.wantText) {
				t.Errorf("got the reason %q, want one with %q", action.Reason, c.wantText)
			}
			if took < c.after || took > c.after+time.Minute {
				t.Errorf("it took %s, want about %s", took, c.after)
			}
		})
	}
}

func TestPartThatIsNotReadyPausesItsWave(t *testing.T) {
	soaked := []Moved{waveMovedAt(0, -time.Hour)}
	repaired := []Moved{waveMovedAt(0, -time.Hour)}
	repaired[0].FailingBefore = []string{"eu-1"}

	for name, c := range map[string]struct {
		moved         []Moved
		failed, hurry bool
		want          time.Duration
	}{
		"the first wave, which may repair it": {failed: true},
		"the first wave, during a check":      {want: recheckWithin},
		"a later wave":                        {moved: soaked, failed: true, want: plan.Timeout},
		"a later wave of a repair":            {moved: repaired, failed: true},
		"a repair, during a check":            {moved: repaired, want: recheckWithin},
		"a return":                            {moved: soaked, failed: true, hurry: true},
	} {
		p := plan
		p.Hurry = c.hurry
		next := p.Waves[len(c.moved)].Clusters[0]

		var job Job
		var took time.Duration
		for ; took < time.Hour; took += 10 * time.Second {
			seen := oldExcept("eu-1", readyAt("main@sha1:a"))
			seen[next] = change(seen[next], func(o *Observation) {
				o.Parts[1].Ready = false
				o.Parts[1].Failed = c.failed
			})

			job.setFailing(seen, start.Add(took))
			job.setDurations(seen, start.Add(took))
			if Decide(p, c.moved, seen, start.Add(-30*time.Minute), start.Add(took)).Kind == Move {
				break
			}
		}
		wantEqual(t, name, took, c.want)
	}
}
