package gate_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gate"
)

func TestBackEndsMustReachTheChangedEdges(t *testing.T) {
	const missing = "failed: back ends no longer call the server API"
	steady := func(w *world) { w.eu.BackEnd = 1 }
	cutOff := func(w *world) {
		w.eu.Replace()
		w.eu.BackEnd = 0
	}

	for name, s := range map[string]scenario{
		"they are cut off": {before: steady, change: cutOff, within: 2 * time.Minute, want: []string{missing}},
		"without a soak": {change: cutOff, within: 2 * time.Minute, want: []string{missing}, before: func(w *world) {
			steady(w)
			w.soak = 0
		}},
		"and the controller restarts": {before: steady, within: 3 * time.Minute, want: []string{missing}, change: func(w *world) {
			cutOff(w)
			w.at(30*time.Second, func() { w.judge = &gate.Judge{} })
		}},

		"it is intended": {change: cutOff, within: oneSoak, want: []string{"passed: "}, before: func(w *world) {
			steady(w)
			w.rules.AllowLockout = true
		}},
		"they go on": {before: steady, within: oneSoak, want: []string{"passed: "}},
		"they stop during the soak, and the controller restarts": {before: steady, within: 2 * oneSoak, want: []string{"passed: "}, change: func(w *world) {
			w.eu.Replace()
			w.at(time.Minute, func() { w.eu.BackEnd = 0 })
			w.at(5*time.Minute, func() { w.judge = &gate.Judge{} })
		}},
		"a nightly job has ended": {within: oneSoak, want: []string{"passed: "}, before: func(w *world) {
			w.eu.BackEnd = 100
			w.pass(time.Minute)
			w.eu.BackEnd = 0
		}},
	} {
		t.Run(name, s.run)
	}
}

// A repeated attempt must not take the harm of the first one for normal.
func TestRetryWaitsForBackEnds(t *testing.T) {
	reading := gate.Reading{Cluster: "eu", Region: "eu", Withdrawn: `{"eu":{"users":1000,"back_ends":true}}`}
	edges := busy()
	now := time.Unix(1e9, 0)

	var judge gate.Judge
	watch := func() (verdict gate.Verdict) {
		for range time.Minute / every {
			now = now.Add(every)
			edges.Advance(every)
			edges.Read(now, &reading)
			verdict = judge.Observe(now, []gate.Reading{reading}, nil)["eu"]
		}
		return verdict
	}

	if watch().BlockedBy == "" {
		t.Error("the wave begins while the back ends are missing")
	}
	edges.BackEnd = 1
	if why := watch().BlockedBy; why != "" {
		t.Errorf("the back ends have returned, but the wave waits: %s", why)
	}
}
