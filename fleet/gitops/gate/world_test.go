package gate_test

import (
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gate"
	"github.com/barrage-im/barrage/fleet/gitops/gate/gatetest"
)

const (
	every      = 5 * time.Second
	canaryRate = 4
)

// A world is a fleet with one cluster in each region, whose wave for eu is evaluated.
type world struct {
	t          *testing.T
	eu, us, ap *gatetest.Edges // us and ap may be nil
	rules      gate.Rules
	soak       time.Duration
	hurry      bool
	passed     bool
	readErr    error             // of eu's edges
	canary     gate.CanaryResult // its faults and delays
	retryShare float64           // of the canary's messages
	lostUntil  time.Time         // the canary's messages before this time were lost

	now      time.Time
	judge    *gate.Judge
	phases   map[string]gate.Phase
	before   string
	verdict  gate.Verdict // of eu
	script   map[time.Duration]func()
	soakFrom time.Duration // since eu became ready
}

func busy() *gatetest.Edges { return &gatetest.Edges{Users: 1000, Accepted: 100} }

// forReleases runs a test with the edges of this release and of 0.4.0, before and after the wave.
func forReleases(t *testing.T, test func(w *world, oldAfter bool)) {
	t.Helper()
	for name, old := range map[string][2]bool{"new": {}, "upgrade": {true, false}, "old": {true, true}, "downgrade": {false, true}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.eu.Old = old[0]
			w.us.Old = old[0]
			w.ap.Old = old[0]
			test(w, old[1])
		})
	}
}

func newWorld(t *testing.T) *world {
	t.Helper()
	return &world{
		t: t, eu: busy(), us: busy(), ap: busy(), soak: 10 * time.Minute,
		rules: gate.Rules{Errors: 0.5, Latency: 500 * time.Millisecond, Reconnects: 1, Canary: true},
		now:   time.Unix(1e9, 0), judge: &gate.Judge{}, phases: map[string]gate.Phase{}, script: map[time.Duration]func(){},
	}
}

func (w *world) regions() map[string]*gatetest.Edges {
	if w.us == nil {
		return map[string]*gatetest.Edges{"eu": w.eu}
	}
	return map[string]*gatetest.Edges{"eu": w.eu, "us": w.us, "ap": w.ap}
}

// pass lets time pass without a reading.
func (w *world) pass(duration time.Duration) {
	w.now = w.now.Add(duration)
	for _, edges := range w.regions() {
		edges.Advance(duration)
	}
}

func (w *world) step() {
	w.pass(every)

	var readings []gate.Reading
	for name, edges := range w.regions() {
		reading := gate.Reading{Cluster: name, Region: name, Rules: w.rules, Phase: w.phases[name], Hurry: w.hurry, Passed: w.passed}
		edges.Read(w.now, &reading)
		if reading.Phase != gate.Unchanged {
			reading.Commit = "commit of " + name
			reading.Before = w.before
		}
		if name == "eu" && w.readErr != nil {
			reading.Edges = nil
			reading.Problems = nil
			reading.Err = w.readErr
		}
		readings = append(readings, reading)
	}

	var account gate.CanaryFunc
	if w.eu.Canary > 0 {
		account = w.account
	}
	w.verdict = w.judge.Observe(w.now, readings, account)["eu"]
}

func (w *world) account(_ string, since time.Time) gate.CanaryResult {
	result := w.canary
	result.Connections = 2
	result.Sent = int(max(w.now.Sub(since).Seconds(), 0)) * canaryRate
	result.Retries = int(w.retryShare * float64(result.Sent))
	result.Known = result.Sent >= 10
	result.Figures = "the canary's figures"
	if w.eu.Drained {
		result = gate.CanaryResult{Figures: "no canary messages"}
	}
	if since.Before(w.lostUntil) {
		result.Faults = []string{"lost"}
	}
	if result.Sent == 0 {
		result.Delays = nil
	}
	return result
}

// move commits eu's wave when the gate allows it, and applies the change half a minute later.
func (w *world) move(change func()) {
	w.pass(2 * time.Minute)
	deadline := w.now.Add(time.Minute)
	for w.step(); w.verdict.BlockedBy != ""; w.step() {
		if w.now.After(deadline) {
			w.t.Fatalf("the wave does not begin: %s", w.verdict.BlockedBy)
		}
	}

	w.before = w.verdict.Before
	w.phases["eu"] = gate.Updating
	if w.rules.Canary {
		for _, edges := range w.regions() {
			edges.Canary = canaryRate
		}
	}
	for range 6 {
		w.step()
	}

	change()
	w.phases["eu"] = gate.Changed
}

// at schedules an event for a time after eu has become ready.
func (w *world) at(when time.Duration, event func()) { w.script[when] = event }

// run does what rollout.Decide does with the verdicts, until the wave ends or the time is over.
func (w *world) run() (outcome string, took time.Duration) {
	w.soakFrom = -1
	for ; took < never; took += every {
		if event := w.script[took]; event != nil {
			event()
		}
		w.step()

		switch v := w.verdict; {
		case !v.Known:
			w.soakFrom = -1
		case len(v.Broken) > 0:
			return "failed: " + strings.Join(v.Broken, "; "), took
		case v.BlockedBy != "":
		case w.soakFrom < 0:
			w.soakFrom = took
			fallthrough
		default:
			if took-w.soakFrom >= w.soak {
				return "passed: " + v.Figures, took
			}
		}
	}
	return "waits: " + w.verdict.Figures, took
}

// want runs the wave. Its outcome must have each of the texts, and must come within a time.
func (w *world) want(within time.Duration, texts ...string) {
	w.t.Helper()
	outcome, took := w.run()
	for _, text := range texts {
		if !strings.Contains(outcome, text) {
			w.t.Errorf("got %q after %s, want %q", outcome, took, text)
		}
	}
	if took > within {
		w.t.Errorf("got %q after %s, want it within %s", outcome, took, within)
	}
}
