package gate_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gate"
	"github.com/barrage-im/barrage/fleet/gitops/gate/gatetest"
)

const (
	promptly   = time.Minute
	oneSoak    = 11 * time.Minute
	olderPause = 5 * time.Minute
	never      = 22 * time.Minute
)

// A scenario is a change, with what happens around it.
type scenario struct {
	before func(w *world)
	change func(w *world) // nil: the edges are replaced, and all users come back
	within time.Duration
	want   []string

	needsVerdict bool // only edges that measure the service themselves can show this
}

func (s scenario) run(t *testing.T) {
	t.Helper()
	forReleases(t, func(w *world, oldAfter bool) {
		if s.needsVerdict && oldAfter {
			return
		}
		if s.before != nil {
			s.before(w)
		}
		w.move(func() {
			w.eu.Old = oldAfter
			if s.change == nil {
				w.eu.Replace()
			} else {
				s.change(w)
			}
		})
		w.want(s.within, s.want...)
	})
}

// lockOut refuses every user. The region then looks idle.
func lockOut(w *world) {
	w.eu.Users = 0
	w.eu.Accepted = 0
	w.eu.LockedOut = true
	w.eu.Replace()
}

func endShow(edges *gatetest.Edges) {
	edges.Users = 10
	edges.Accepted = 1
}

func TestLockoutFails(t *testing.T) {
	lockedOut := []string{"failed: users are locked out", "symptom locked_out"}

	for name, s := range map[string]scenario{
		"users give up": {change: lockOut, within: promptly, want: lockedOut},
		"users move to other regions": {within: promptly, want: lockedOut, change: func(w *world) {
			lockOut(w)
			w.us.Users += 500
			w.ap.Users += 500
		}},
		"no soak":    {before: func(w *world) { w.soak = 0 }, change: lockOut, within: promptly, want: lockedOut},
		"no bounds":  {before: func(w *world) { w.rules = gate.Rules{} }, change: lockOut, within: promptly, want: lockedOut},
		"one region": {before: func(w *world) { w.us = nil }, change: lockOut, within: promptly, want: lockedOut},
		"last wave": {within: promptly, want: lockedOut, change: lockOut, before: func(w *world) {
			w.phases["us"] = gate.Changed
			w.phases["ap"] = gate.Changed
		}},
		"ten users": {before: func(w *world) { *w.eu = gatetest.Edges{Users: 10, Old: w.eu.Old} }, change: lockOut, within: promptly, want: lockedOut},
		"connected users stay, and no soak": {before: func(w *world) { w.soak = 0 }, within: promptly, want: lockedOut, change: func(w *world) {
			w.eu.Replace()
			w.at(10*time.Second, func() { w.eu.LockedOut = true })
		}},
		"it begins during the soak": {within: 6 * time.Minute, want: lockedOut, change: func(w *world) {
			w.at(5*time.Minute, func() { w.eu.LockedOut = true })
		}},
		"the controller restarts": {within: 2 * promptly, want: lockedOut, change: func(w *world) {
			lockOut(w)
			w.at(10*time.Second, func() { w.judge = &gate.Judge{} })
		}},
		"during a peak": {within: promptly, want: lockedOut, change: func(w *world) {
			lockOut(w)
			w.eu.Accepted = 1000 // from back ends
		}},
		"it is intended": {before: func(w *world) { w.rules.AllowLockout = true }, change: lockOut, within: oneSoak, want: []string{"passed: 0 users, 1000 before", "lockouts are allowed"}},
	} {
		s.needsVerdict = true
		t.Run(name, s.run)
	}
}

// Four users are too few for the symptom locked_out, and the canary has its own issuer.
func TestWaveWaitsForRefusedUsers(t *testing.T) {
	waits := []string{"waits: ", "no user has got in since the wave"}
	passed := []string{"passed: "}
	refuseAll := func(w *world) {
		w.eu.Users = 0
		w.eu.BadToken = 1
		w.eu.Replace()
	}

	for name, s := range map[string]scenario{
		"all are refused":              {change: refuseAll, within: never, want: waits},
		"the edges' clocks are behind": {before: func(w *world) { w.eu.ClockLag = 50 * time.Second }, change: refuseAll, within: never, want: waits},
		"they give up": {within: never, want: waits, change: func(w *world) {
			refuseAll(w)
			w.at(every, func() { w.eu.BadToken = 0 })
		}},
		"one gets in and leaves": {within: olderPause + oneSoak, want: passed, change: func(w *world) {
			refuseAll(w)
			w.at(3*time.Minute, func() { w.eu.Users = 1 })
			w.at(4*time.Minute, func() { w.eu.Users = 0 })
		}},
		"they have only left": {within: oneSoak, want: passed, change: func(w *world) {
			w.eu.Users = 0
			w.eu.Replace()
		}},
		"they leave edges that the wave has kept": {
			before: func(w *world) { w.eu.BadToken = 1 }, change: func(w *world) { w.eu.Users = 0 }, within: oneSoak, want: passed,
		},
		"a bot in an empty region": {before: func(w *world) { w.eu.Users = 0 }, change: refuseAll, within: oneSoak, want: passed},
		"it is intended":           {before: func(w *world) { w.rules.AllowLockout = true }, change: refuseAll, within: oneSoak, want: passed},
		"the wave has passed":      {before: func(w *world) { w.passed = true }, change: refuseAll, within: oneSoak, want: passed},
	} {
		before := s.before
		s.before = func(w *world) {
			*w.eu = gatetest.Edges{Users: 4, Old: w.eu.Old}
			if before != nil {
				before(w)
			}
		}
		t.Run(name, s.run)
	}
}

func TestRefusedMessagesFail(t *testing.T) {
	refused := []string{"failed: users' messages are refused", "symptom unheard"}
	silence := func(w *world) {
		w.eu.Accepted = 0
		w.eu.Unheard = true
		w.eu.Replace()
	}

	for name, s := range map[string]scenario{
		"all":                       {within: promptly, want: refused},
		"no soak":                   {before: func(w *world) { w.soak = 0 }, within: promptly, want: refused},
		"no bounds":                 {before: func(w *world) { w.rules = gate.Rules{} }, within: promptly, want: refused},
		"but not if it is intended": {before: func(w *world) { w.rules.AllowLockout = true }, within: oneSoak, want: []string{"passed: "}},
	} {
		s.change = silence
		s.needsVerdict = true
		t.Run(name, s.run)
	}
}

// A few users' messages are too small a sample for a bound, and must not hide what the canary shows.
func TestCanaryShowsRefusalsInQuietRegion(t *testing.T) {
	for share, want := range map[float64]string{0: "passed: ", 0.25: "of the canary's publishes are refused"} {
		w := newWorld(t)
		w.soak = 10 * time.Second
		*w.eu = gatetest.Edges{Users: 2, Accepted: 1}
		w.move(func() {
			w.eu.Replace()
			w.retryShare = share
		})
		w.want(2*time.Minute, want)
	}
}

// A drained region sends the canary away, like any other client.
func TestDrainedRegionPasses(t *testing.T) {
	drain := func(w *world) { *w.eu = gatetest.Edges{Old: w.eu.Old, Drained: true} }

	for name, s := range map[string]scenario{
		"from the start": {before: drain, within: oneSoak, want: []string{"passed: ", "the region is drained"}},
		"for a part of the soak": {within: oneSoak, want: []string{"passed: ", "the canary's figures"}, change: func(w *world) {
			w.at(2*time.Minute, func() {
				drain(w)
				w.lostUntil = w.now.Add(3*time.Minute + 20*time.Second)
			})
			w.at(5*time.Minute, func() {
				w.eu.Drained = false
				w.eu.Canary = canaryRate
			})
		}},
	} {
		t.Run(name, s.run)
	}
}

func TestBlockingEnds(t *testing.T) {
	grow := func(w *world) {
		w.eu.Replace()
		w.eu.Users = 1300
	}
	ended := []string{"failed: ", "the cause is still unclear"}

	for name, s := range map[string]scenario{
		"the audience grows": {within: 17 * time.Minute, want: ended, change: func(w *world) {
			grow(w)
			w.eu.Failed = 10
		}},
		"but not while no region lets anybody in": {within: never, want: []string{"waits: ", "unchanged regions suffer too"}, needsVerdict: true, change: func(w *world) {
			w.eu.Replace()
			for _, edges := range w.regions() {
				edges.Old = false
				edges.LockedOut = true
			}
		}},
		"the harm comes and goes": {within: never - every, want: ended, change: func(w *world) {
			grow(w)
			for at := time.Duration(0); at < never; at += 9 * time.Minute {
				w.at(at, func() { w.eu.Failed = 10 })
				w.at(at+7*time.Minute, func() { w.eu.Failed = 0 })
			}
		}},
	} {
		t.Run(name, s.run)
	}
}

func TestGoodChangePasses(t *testing.T) {
	passed := []string{"passed: "}

	for name, s := range map[string]scenario{
		"nothing happens": {within: oneSoak, want: []string{"passed: 1000 users, 1000 before the wave", "the canary's figures"}},
		"no soak":         {before: func(w *world) { w.soak = 0 }, within: 20 * time.Second, want: passed},
		"one region":      {before: func(w *world) { w.us = nil }, within: oneSoak, want: passed},
		"no users": {
			before: func(w *world) { *w.eu = gatetest.Edges{Old: w.eu.Old} }, within: oneSoak,
			want: []string{"passed: 0 users, 0 before the wave; without users, it is judged by its canary"},
		},
		"only viewers": {before: func(w *world) { w.eu.Accepted = 0 }, within: oneSoak, want: passed},
		"a show ends": {within: 13 * time.Minute, want: []string{"passed: 10 users, 1000 before"}, change: func(w *world) {
			endShow(w.eu)
			w.eu.Replace()
		}},
		"a peak is served": {within: oneSoak, want: passed, change: func(w *world) {
			w.eu.Replace()
			w.eu.Users *= 5
			w.eu.Accepted *= 10
		}},
		"a leader is elected": {within: oneSoak, want: passed, change: func(w *world) {
			w.eu.Replace()
			w.at(30*time.Second, func() { w.eu.Slow = 100 })
			w.at(35*time.Second, func() { w.eu.Slow = 0 })
		}},
		"a core node stops": {within: oneSoak, want: passed, change: func(w *world) {
			w.eu.Replace()
			w.at(8*time.Minute, func() { w.eu.Disconnected = true })
			w.at(8*time.Minute+every, func() { w.eu.Disconnected = false })
		}},
		"an older problem": {within: olderPause + oneSoak, want: []string{"passed: ", "as before the wave, ", "symptom failing"}, before: func(w *world) {
			w.eu.Failed = 5
			w.eu.Slow = 30
		}},
		"an older problem that is minutes old": {within: olderPause + oneSoak, want: []string{"passed: ", "as before the wave, "}, before: func(w *world) {
			w.pass(20 * time.Minute)
			w.eu.Failed = 5
		}},
		"an older problem, and the controller restarts": {before: func(w *world) { w.eu.Failed = 5 }, within: olderPause + 16*time.Minute, want: passed, change: func(w *world) {
			w.eu.Replace()
			w.at(5*time.Minute, func() { w.judge = &gate.Judge{} })
		}},
		"a generous bound": {before: func(w *world) { w.rules.Latency = 3 * time.Second }, within: oneSoak, want: passed, change: func(w *world) {
			w.eu.Replace()
			w.eu.Slow = 50
		}},
		"the rollout has recorded no baseline": {within: oneSoak, want: []string{"passed: 1000 users, and no reading from before the wave"}, change: func(w *world) {
			w.eu.Replace()
			w.before = ""
		}},
	} {
		t.Run(name, s.run)
	}
}

func TestWorseServiceFails(t *testing.T) {
	replaceAnd := func(harm func(w *world)) func(w *world) {
		return func(w *world) {
			w.eu.Replace()
			harm(w)
		}
	}

	for name, s := range map[string]scenario{
		"errors":     {change: replaceAnd(func(w *world) { w.eu.Failed = 1 }), within: promptly, want: []string{"failed: 0.99 % of", "publishes are refused, 0.5 % at most"}},
		"latency":    {change: replaceAnd(func(w *world) { w.eu.Slow = 3 }), within: promptly, want: []string{"failed: ", "take more than 500ms"}},
		"reconnects": {change: replaceAnd(func(w *world) { w.eu.Dropped = 1 }), within: promptly, want: []string{"failed: 6.00 % of 1000 connections end a minute"}},
		"no soak":    {before: func(w *world) { w.soak = 0 }, change: replaceAnd(func(w *world) { w.eu.Failed = 1 }), within: promptly, want: []string{"failed: "}},
		"no bounds": {
			before: func(w *world) { w.rules = gate.Rules{} }, change: replaceAnd(func(w *world) { w.eu.Slow = 50 }),
			within: promptly, want: []string{"failed: edges report the symptom slow"},
		},
		"an older problem grows": {
			before: func(w *world) { w.eu.Failed = 2 }, change: replaceAnd(func(w *world) { w.eu.Failed = 10 }),
			within: promptly, want: []string{"failed: 9.09 %"},
		},
		"the canary does not dilute errors": {
			before: func(w *world) {
				w.rules.Errors = 40
				w.eu.Accepted = 1
			},
			change: replaceAnd(func(w *world) { w.eu.Failed = 1 }), within: promptly, want: []string{"failed: 50.00 %"},
		},
		"the canary loses a message": {change: replaceAnd(func(w *world) { w.canary.Faults = []string{"lost"} }), within: 0, want: []string{"failed: lost"}},
		"the canary is late":         {change: replaceAnd(func(w *world) { w.canary.Delays = []string{"late"} }), within: promptly, want: []string{"failed: late"}},
		"all regions suffer for good": {within: 7 * time.Minute, want: []string{"failed: "}, change: replaceAnd(func(w *world) {
			for _, edges := range w.regions() {
				edges.Failed = 10
			}
		})},
	} {
		t.Run(name, s.run)
	}
}

// Harm that may have another cause neither fails a change nor lets it pass.
func TestSoakStartsAgainAfterAnotherCause(t *testing.T) {
	for name, tc := range map[string]struct {
		set   func(w *world, on int)
		lasts time.Duration
	}{
		"a peak of users": {lasts: 8 * time.Minute, set: func(w *world, on int) {
			w.eu.Users = 1000 + 2000*on
			w.eu.Slow = 50 * on
		}},
		"a peak of messages": {lasts: 8 * time.Minute, set: func(w *world, on int) {
			w.eu.Accepted = 100 + 400*on
			w.eu.Failed = 50 * on
		}},
		"an outage in all regions": {lasts: 3 * time.Minute, set: func(w *world, on int) {
			for _, edges := range w.regions() {
				edges.Failed = 10 * on
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			forReleases(t, func(w *world, oldAfter bool) {
				const begins = 2 * time.Minute
				w.move(func() {
					w.eu.Old = oldAfter
					w.eu.Replace()
				})
				w.at(begins, func() { tc.set(w, 1) })
				w.at(begins+tc.lasts, func() { tc.set(w, 0) })

				w.want(begins+tc.lasts+oneSoak, "passed: ")
				if w.soakFrom < begins+tc.lasts-time.Minute {
					w.t.Errorf("the soak began at %s, want it after the harm", w.soakFrom)
				}
			})
		})
	}
}

// The gate measures again and again while it waits out another cause. People must see that cause whenever they look.
func TestWaitNamesOtherCause(t *testing.T) {
	w := newWorld(t)
	w.move(func() {
		w.eu.Replace()
		w.eu.Users *= 3
		w.eu.Slow = 3
	})
	for range promptly / every {
		w.step()
	}

	for range 20 {
		w.step()
		if want := "the load is much higher"; !strings.Contains(w.verdict.Figures, want) {
			t.Fatalf("got %q, want a text with %q", w.verdict.Figures, want)
		}
	}
}

func TestMissingMeasurements(t *testing.T) {
	denied := errors.New("access denied")

	for name, s := range map[string]scenario{
		"bounds need the edges": {before: func(w *world) { w.readErr = denied }, within: never, want: []string{"waits: access denied"}},
		"no bounds need none": {within: 0, want: []string{"passed: the edges were not checked: access denied"}, before: func(w *world) {
			w.readErr = denied
			w.rules = gate.Rules{}
			w.soak = 0
		}},
		"the canary counts without the edges": {within: 0, want: []string{"failed: lost"}, before: func(w *world) {
			w.readErr = denied
			w.canary.Faults = []string{"lost"}
		}},
		"neither users nor a canary": {within: never, want: []string{"waits: 0 publishes of 1 edges; 50 are needed"}, before: func(w *world) {
			w.rules.Canary = false
			*w.eu = gatetest.Edges{Old: w.eu.Old}
		}},
		"the canary does not connect": {change: func(w *world) { w.eu.Canary = 0 }, within: never, want: []string{"waits: no canary runs"}},
		"an idle edge is disconnected from core": {
			before: func(w *world) { *w.eu = gatetest.Edges{Old: w.eu.Old} },
			change: func(w *world) {
				w.eu.Disconnected = true
				w.rules.Canary = false
				w.eu.Canary = 0
			},
			within: never, want: []string{"waits: 1 of 1 edges are disconnected from core"},
		},
	} {
		t.Run(name, s.run)
	}
}

// Without a baseline, a region whose users are locked out looks idle.
func TestWaveWaitsOutFailedReading(t *testing.T) {
	w := newWorld(t)
	w.readErr = errors.New("connection reset")
	if w.step(); !strings.Contains(w.verdict.BlockedBy, "connection reset") {
		t.Errorf("blocked by %q, want the reading's error", w.verdict.BlockedBy)
	}
}

func TestUpdateElsewhereMayDelayMessages(t *testing.T) {
	w := newWorld(t)
	w.move(func() { w.eu.Replace() })

	w.at(time.Minute, func() {
		w.phases["us"] = gate.Updating
		w.eu.Slow = 50
	})
	w.at(5*time.Minute, func() {
		w.phases["us"] = gate.Changed
		w.eu.Slow = 0
	})
	w.want(oneSoak, "passed: ")
}

func TestSymptomOfOneEdgeAmongManyIsNotTheChange(t *testing.T) {
	for late, wantBroken := range map[int]bool{1: false, 3: true} {
		edges := map[string]gate.Sample{}
		for i, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
			service := &gate.Service{Users: 100}
			if i < late {
				service.Symptoms = append(service.Symptoms, "late")
			}
			edges[name] = gate.Sample{Service: service}
		}

		var judge gate.Judge
		var verdict gate.Verdict
		for step := range 20 {
			now := time.Unix(1e9, 0).Add(time.Duration(step) * every)
			verdict = judge.Observe(now, []gate.Reading{{Cluster: "eu", Phase: gate.Changed, Edges: edges}}, nil)["eu"]
		}

		if !verdict.Known || (len(verdict.Broken) > 0) != wantBroken {
			t.Errorf("%d of 8 edges are late: got %+v, want broken %t", late, verdict, wantBroken)
		}
	}
}
