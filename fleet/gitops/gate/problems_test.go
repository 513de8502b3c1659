package gate_test

import (
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gate"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
)

func listed(kind problem.Kind, region string) []problem.Item {
	return []problem.Item{{Kind: kind, Region: region, Cause: "its cause"}}
}

func listedSince(kind problem.Kind, region string, since time.Time) []problem.Item {
	items := listed(kind, region)
	items[0].SinceMs = since.UnixMilli()
	return items
}

func TestProblemsAreCompared(t *testing.T) {
	unfiltered := listed(problem.FilterRefused, "eu")
	failedUnfiltered := "failed: status lists filter-refused: its cause"

	for name, c := range map[string]struct {
		before   func(w *world)
		change   func(w *world)
		soak     time.Duration
		notUntil time.Duration
		within   time.Duration
		want     string
		unproven bool
	}{
		"a new one": {change: func(w *world) { w.eu.Problems = unfiltered }, within: 100 * time.Second, want: failedUnfiltered},
		"a new one of the whole service": {
			change: func(w *world) { w.eu.Problems = listed(problem.PolicyNotEnforced, "") }, within: 100 * time.Second, want: "failed: status lists policy-not-enforced",
			unproven: true,
		},
		"a new one beside an older one": {
			before: func(w *world) { w.eu.Problems = listed(problem.BackupTooOld, "") },
			change: func(w *world) { w.eu.Problems = append(w.eu.Problems, unfiltered...) }, within: 100 * time.Second, want: failedUnfiltered,
		},
		"one that is reported a little later": {
			change: func(w *world) { w.at(10*time.Second, func() { w.eu.Problems = unfiltered }) }, within: 110 * time.Second, want: failedUnfiltered,
		},
		"one that comes late in the soak": {
			soak: 10 * time.Minute, change: func(w *world) { w.at(5*time.Minute, func() { w.eu.Problems = unfiltered }) },
			within: 7 * time.Minute, want: failedUnfiltered, unproven: true,
		},
		"one that unchanged regions get too": {within: 100 * time.Second, want: failedUnfiltered, unproven: true, change: func(w *world) {
			w.eu.Problems = unfiltered
			w.us.Problems = listed(problem.FilterRefused, "us")
		}},
		"one of another region": {change: func(w *world) { w.eu.Problems = listed(problem.DiskSlow, "us") }, within: 20 * time.Second, want: "passed"},
		"one that ends soon": {notUntil: 30 * time.Second, within: time.Minute, want: "passed", change: func(w *world) {
			w.eu.Problems = listed(problem.ReplicaBehind, "eu")
			w.at(30*time.Second, func() { w.eu.Problems = nil })
		}},
		"one that is only remembered": {notUntil: time.Minute, within: 90 * time.Second, want: "passed", change: func(w *world) {
			w.eu.Problems = listed(problem.ReplicaBehind, "eu")
			w.at(time.Minute, func() { w.eu.Problems[0].Ended = true })
		}},
		"a machine dies for ten minutes": {notUntil: 10 * time.Minute, within: 11 * time.Minute, want: "passed", change: func(w *world) {
			w.eu.Problems = listed(problem.ReplicaMissing, "eu")
			w.at(10*time.Minute, func() { w.eu.Problems = nil })
		}},
		"a machine stays dead": {
			change: func(w *world) { w.eu.Problems = listed(problem.ReplicaMissing, "eu") }, within: 17 * time.Minute, want: "a machine may have failed", unproven: true,
		},

		"an older one pauses the wave": {
			before: func(w *world) { w.eu.Problems = unfiltered }, notUntil: 5 * time.Minute, within: 6 * time.Minute, want: "as before the wave, status lists filter-refused",
		},
		"unless it is one of the whole service": {before: func(w *world) { w.eu.Problems = listed(problem.BackupTooOld, "") }, within: 20 * time.Second, want: "passed"},
		"or the rollout is a return": {within: 20 * time.Second, want: "passed", before: func(w *world) {
			w.eu.Problems = unfiltered
			w.hurry = true
		}},
		"or the change repairs it": {before: func(w *world) { w.eu.Problems = unfiltered }, change: func(w *world) { w.eu.Problems = nil }, within: 20 * time.Second, want: "passed"},
		"one whose cause is older, but that is listed only now": {
			change:   func(w *world) { w.eu.Problems = listedSince(problem.DiskNearlyFull, "eu", w.now.Add(-90*time.Second)) },
			notUntil: 5 * time.Minute, within: 6 * time.Minute, want: "as before the wave, status lists disk-nearly-full",
		},
		"the same of the whole service": {
			change: func(w *world) { w.eu.Problems = listedSince(problem.WebhookBehind, "", w.now.Add(-10*time.Minute)) }, within: 20 * time.Second, want: "passed",
		},
		"one whose cause began just before the wave, and may be a burst that the change has prolonged": {
			change: func(w *world) { w.eu.Problems = listedSince(problem.SlowConsumers, "eu", w.now.Add(-80*time.Second)) },
			within: 100 * time.Second, want: "failed: status lists slow-consumers", unproven: true,
		},
		"one that is listed late, by a new pod that cannot know how old its cause is": {
			change: func(w *world) { w.eu.Problems = listedSince(problem.DiskNearlyFull, "eu", w.now.Add(-20*time.Second)) },
			within: 100 * time.Second, want: "failed: status lists disk-nearly-full", unproven: true,
		},
		"one that is listed late, without a date": {
			change: func(w *world) { w.eu.Problems = listed(problem.PredictorCannotScale, "eu") },
			within: 100 * time.Second, want: "failed: status lists predictor-cannot-scale", unproven: true,
		},
		"one whose older date is lost with the process that knew it": {
			change: func(w *world) {
				w.eu.Problems = listedSince(problem.DiskNearlyFull, "eu", w.now.Add(-10*time.Minute))
				w.at(10*time.Second, func() { w.eu.Problems = listedSince(problem.DiskNearlyFull, "eu", w.now) })
			},
			notUntil: 5 * time.Minute, within: 6 * time.Minute, want: "as before the wave, status lists disk-nearly-full",
		},
		"an outage of the identity provider, which only new pods notice": {
			change: func(w *world) { w.eu.Problems = listed(problem.StaffCannotSignIn, "eu") },
			within: 100 * time.Second, want: "failed: status lists staff-cannot-sign-in", unproven: true,
		},
		"one that began while the wave was applied": {
			change: func(w *world) { w.eu.Problems = listedSince(problem.FilterRefused, "eu", w.now.Add(-20*time.Second)) },
			within: 100 * time.Second, want: failedUnfiltered,
		},
		"a hook fails just then": {
			change: func(w *world) { w.eu.Problems = listed(problem.HookNotAnswering, "eu") },
			within: 100 * time.Second, want: "failed: status lists hook-not-answering", unproven: true,
		},
		"one that only a later release knows": {
			change: func(w *world) { w.eu.Problems = listed("moon-too-low", "eu") },
			within: 100 * time.Second, want: "failed: status lists moon-too-low", unproven: true,
		},
		"users suffer while a hook fails": {within: time.Minute, want: "status lists hook-not-answering", unproven: true, change: func(w *world) {
			w.eu.Problems = listed(problem.HookNotAnswering, "eu")
			w.eu.Failed = 25
		}},
		"users suffer long after it has recovered": {soak: 10 * time.Minute, within: 4 * time.Minute, want: "publishes are refused", change: func(w *world) {
			w.eu.Problems = listed(problem.HookNotAnswering, "eu")
			w.at(30*time.Second, func() { w.eu.Problems = nil })
			w.at(2*time.Minute, func() { w.eu.Failed = 25 })
		}},
		"users suffer beside a problem that cannot be why": {within: time.Minute, want: "publishes are refused", change: func(w *world) {
			w.eu.Problems = listed(problem.StaffCannotSignIn, "eu")
			w.eu.Failed = 25
		}},
		"edges crash while a hook fails": {within: 40 * time.Second, want: "have restarted 3 times", change: func(w *world) {
			w.eu.Problems = listed(problem.HookNotAnswering, "eu")
			w.eu.CrashEvery = 12 * time.Second
		}},
		"the release before did not serve its problems": {
			before: func(w *world) { w.eu.Old = true }, notUntil: 5 * time.Minute, within: 6 * time.Minute, want: "could not be read then",
			change: func(w *world) {
				w.eu.Old = false
				w.eu.Problems = unfiltered
			},
		},

		"edges crash":         {soak: 15 * time.Second, change: func(w *world) { w.eu.CrashEvery = 12 * time.Second }, within: 40 * time.Second, want: "failed: the containers of edge have restarted 3 times (OOMKilled)"},
		"edges crash slowly":  {soak: 10 * time.Minute, change: func(w *world) { w.eu.CrashEvery = 2 * time.Minute }, within: 7 * time.Minute, want: "have restarted 3 times", unproven: true},
		"one restart":         {change: func(w *world) { w.eu.Crash() }, notUntil: 50 * time.Second, within: 70 * time.Second, want: "passed"},
		"they crashed before": {soak: 3 * time.Minute, before: func(w *world) { w.eu.CrashEvery = 30 * time.Second }, notUntil: 5 * time.Minute, within: 6 * time.Minute, want: "as before the wave, the containers"},
		"one restart before does not excuse crashes": {
			before: func(w *world) { w.eu.Crash() }, change: func(w *world) { w.eu.CrashEvery = 12 * time.Second }, within: 40 * time.Second, want: "failed: the containers",
		},

		// Kubernetes calls the new edges ready while all clients are still on the old ones.
		"harm begins when the clients have moved": {soak: 10 * time.Second, within: 2 * time.Minute, want: "failed: 20.00 %", change: func(w *world) {
			w.eu.OldEdges = true
			w.at(45*time.Second, func() {
				w.eu.OldEdges = false
				w.eu.Failed = 25
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.soak = c.soak
			if c.before != nil {
				c.before(w)
			}
			w.move(func() {
				w.eu.Replace()
				if c.change != nil {
					c.change(w)
				}
			})

			began := w.now
			w.want(c.within, c.want)
			if took := w.now.Sub(began); took < c.notUntil {
				t.Errorf("it has ended after %s, want at least %s", took, c.notUntil)
			}
			if w.verdict.Unproven != c.unproven {
				t.Errorf("got unproven %t, want %t", w.verdict.Unproven, c.unproven)
			}
		})
	}
}

// The next rollout may begin while the edges of a failed one still run.
func TestHarmOfUndoneChangeIsNoOlderProblem(t *testing.T) {
	const undone = `{"eu":{"users":1000,"listed":true}}`
	reading := gate.Reading{Cluster: "eu", Region: "eu", Before: undone}
	edges := busy()
	edges.Problems = listed(problem.FilterRefused, "eu")

	var judge gate.Judge
	var verdict gate.Verdict
	for step := range 20 {
		now := time.Unix(1e9, 0).Add(time.Duration(step) * every)
		edges.Read(now, &reading)
		verdict = judge.Observe(now, []gate.Reading{reading}, nil)["eu"]
	}

	if verdict.Before != undone {
		t.Errorf("got the baseline %s, want %s", verdict.Before, undone)
	}
}

// A backlog that the first attempt has caused may not be listed yet when the second one begins.
func TestSecondAttemptKeepsTheTimeOfTheFirst(t *testing.T) {
	reading := gate.Reading{Cluster: "eu", Withdrawn: `{"eu":{"at_ms":5000}}`}
	busy().Read(time.Time{}, &reading)

	verdict := new(gate.Judge).Observe(time.Unix(1e9, 0), []gate.Reading{reading}, nil)["eu"]

	if want := `{"eu":{"at_ms":5000,"users":1000,"listed":true}}`; verdict.Before != want {
		t.Errorf("got the baseline %s, want %s", verdict.Before, want)
	}
}

func TestSecondAttemptWaitsOnlyForAftermath(t *testing.T) {
	firstAttempt := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		since time.Time
		want  string
	}{
		"the problem began with the first attempt": {since: firstAttempt, want: "checking whether this ends without the change: status lists webhook-behind: its cause"},
		"it is older, but was not listed then":     {since: firstAttempt.Add(-5 * time.Minute), want: ""},
	} {
		t.Run(name, func(t *testing.T) {
			reading := gate.Reading{Cluster: "eu", Region: "eu", Withdrawn: `{"eu":{"at_ms":1000000000000,"listed":true}}`}
			edges := busy()
			edges.Problems = listedSince(problem.WebhookBehind, "", c.since)

			var judge gate.Judge
			var verdict gate.Verdict
			for step := range 30 {
				now := firstAttempt.Add(15*time.Minute + time.Duration(step)*every)
				edges.Read(now, &reading)
				verdict = judge.Observe(now, []gate.Reading{reading}, nil)["eu"]
			}

			if verdict.BlockedBy != c.want {
				t.Errorf("got blocked by %q, want %q", verdict.BlockedBy, c.want)
			}
		})
	}
}

func TestSecondAttemptRemembersCasesOfTheOldVersion(t *testing.T) {
	const withdrawn = `{"eu":{"at_ms":1000,"listed":true}}`
	rolledBack := time.Unix(1e9, 0)

	for name, c := range map[string]struct {
		subject     string
		from, until time.Duration // after the rollback
		sinceMs     int64
		isOlder     bool
	}{
		"it begins without the change":       {subject: "webhook b", from: time.Minute, until: 3 * time.Minute, isOlder: true},
		"it outlasts the rollback":           {subject: "webhook b", until: 3 * time.Minute},
		"the attempt caused it, listed late": {subject: "webhook b", from: time.Minute, until: 3 * time.Minute, sinceMs: rolledBack.Add(-time.Minute).UnixMilli()},
		"it is too short to stop a change":   {subject: "webhook b", from: time.Minute, until: time.Minute + 70*time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			var judge gate.Judge
			var verdict gate.Verdict
			edges := busy()

			for elapsed := time.Duration(0); elapsed < 6*time.Minute; elapsed += every {
				edges.Problems = nil
				if elapsed >= c.from && elapsed < c.until {
					edges.Problems = []problem.Item{{Kind: problem.WebhookBehind, Subject: c.subject, SinceMs: c.sinceMs}}
				}

				now := rolledBack.Add(elapsed)
				reading := gate.Reading{Cluster: "eu", Region: "eu", Withdrawn: withdrawn}
				edges.Read(now, &reading)
				verdict = judge.Observe(now, []gate.Reading{reading}, nil)["eu"]
			}

			if got := strings.Contains(verdict.Before, c.subject); got != c.isOlder {
				t.Errorf("got the baseline %s, want %s in it: %t", verdict.Before, c.subject, c.isOlder)
			}
		})
	}
}

func TestSampleStandsForAllEdges(t *testing.T) {
	reading := gate.Reading{Cluster: "eu", Unread: 49}
	busy().Read(time.Time{}, &reading)

	verdict := new(gate.Judge).Observe(time.Unix(1e9, 0), []gate.Reading{reading}, nil)["eu"]

	if want := `{"eu":{"at_ms":1000000000000,"users":50000,"listed":true}}`; verdict.Before != want {
		t.Errorf("got the baseline %s, want %s", verdict.Before, want)
	}
}

func TestOlderProblemExcusesOnlyItself(t *testing.T) {
	backlog := func(subject string) problem.Item {
		return problem.Item{Kind: problem.WebhookBehind, Subject: subject, SinceMs: 1}
	}
	inEU := func(kind problem.Kind, source, subject string) problem.Item {
		return problem.Item{Kind: kind, Region: "eu", Source: source, Subject: subject}
	}

	for name, c := range map[string]struct {
		older, next problem.Item
		isNew       bool
	}{
		"another webhook":   {backlog("webhook shop"), backlog("webhook archive"), true},
		"another word list": {inEU(problem.FilterRefused, "edge a", "word list en"), inEU(problem.FilterRefused, "edge b", "word list de"), true},
		"a longer name":     {backlog("webhook shop"), backlog("webhook shop2"), true},
		"another role":      {inEU(problem.CertificateExpires, "core node eu-0", ""), inEU(problem.CertificateExpires, "edge b", ""), true},

		"the same webhook":             {backlog("webhook shop"), backlog("webhook shop"), false},
		"the same on a new pod":        {inEU(problem.FilterRefused, "edge a", "word list en"), inEU(problem.FilterRefused, "edge b", "word list en"), false},
		"the same on another node":     {inEU(problem.DiskSlow, "core node eu-0", ""), inEU(problem.DiskSlow, "core node eu-1", ""), false},
		"the older release names none": {backlog(""), backlog("webhook shop"), false},
		"a return to such a release":   {backlog("webhook shop"), backlog(""), false},
		"load moves with the leaders": {
			problem.Item{Kind: problem.CoreOverloaded, Source: "core node eu-0"}, problem.Item{Kind: problem.CoreOverloaded, Source: "core node us-0"}, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.soak = 0
			w.eu.Problems = []problem.Item{c.older}
			c.next.Cause = "the second one"
			c.next.SinceMs = 0

			w.move(func() {
				w.eu.Replace()
				w.eu.Problems = append(w.eu.Problems, c.next)
			})

			if !c.isNew {
				w.want(6*time.Minute, "passed")
				return
			}
			w.want(100*time.Second, "the second one")
			if len(w.verdict.Broken) == 0 {
				t.Errorf("got the verdict %+v, want a failure", w.verdict)
			}
			if !w.verdict.Unproven {
				t.Error("the change is blamed, although the older problem may have spread")
			}
		})
	}
}
