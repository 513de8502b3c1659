package controller

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gate"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// An unattended simulation has the soaks of "barrage fleet init", and nobody who helps. A story may edit what the controller reads.
type unattended struct {
	*simulation

	editStatus  func(*ClusterStatus) // called for one cluster after the other
	editReading func(*gate.Reading)  // called for all clusters at once
	subjects    []string
}

func (u *unattended) readClusters(f *spec.Fleet) []ClusterStatus {
	rows := u.simulation.readClusters(f)
	for i := range rows {
		u.editStatus(&rows[i])
	}
	return rows
}

func (u *unattended) readHealth(reading *gate.Reading) {
	u.simulation.readHealth(reading)
	u.editReading(reading)
}

// leaveAlone runs a story. d is a fleet file with a new image, which has no fault of its own.
func leaveAlone(t *testing.T, story func(u *unattended, d draft)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1, "rendered")
		s.soak = 10 * time.Minute
		s.start(firstDraft())

		u := &unattended{simulation: s, editStatus: func(*ClusterStatus) {}, editReading: func(*gate.Reading) {}}
		s.watcher.Options.standIn = u
		s.remote.Pushed = func(_, _, after string) error { // the model does not know of the story's faults
			commit, err := s.remote.Clone.Read(after)
			subject, _, _ := strings.Cut(commit.Message, "\n")
			u.subjects = append(u.subjects, subject)
			return err
		}

		d := firstDraft()
		d.image = s.newImage("")
		story(u, d)
	})
}

func (u *unattended) pass(duration time.Duration) {
	for range duration / tickLength {
		u.tick()
	}
}

func (u *unattended) wantCommits(text string, want int) {
	u.Helper()
	all := strings.Join(u.subjects, "\n")
	if got := strings.Count(all, text); got != want {
		u.Errorf("got %d commits with %q, want %d:\n%s\nthe controller says: %s, %v", got, text, want, all, u.waits, u.err)
	}
}

// silenceWhileItRuns makes the edges of eu unreadable for as long as they run an image.
func (u *unattended) silenceWhileItRuns(image int) {
	u.editReading = func(reading *gate.Reading) {
		if reading.Cluster == "eu-1" && u.clusters[eu].runs.image == image {
			reading.Edges = nil
			reading.Problems = nil
			reading.Err = errors.New("no edge responds")
		}
	}
}

func TestChangeThatHidesAClusterIsTriedTwice(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.editStatus = func(row *ClusterStatus) {
			if row.Cluster == "us-1" && u.clusters[us].runs.image == d.image {
				row.Known = false
				row.Parts = nil
			}
		}

		u.merge(d)
		u.pass(3 * time.Hour)

		u.wantCommits("for wave 1", 2)
		u.wantText(fmt.Sprint(u.err), "its image is not barred")
	})
}

func TestRestartsOfLongAgoExcuseNoCrashes(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		for _, quiet := range []time.Duration{time.Hour, time.Hour, 5 * time.Minute} {
			u.clusters[eu].users.Crash()
			u.pass(quiet)
		}
		u.faults[d.image] = "crash@eu-1"

		u.merge(d)
		u.pass(30 * time.Minute)

		u.wantCommits("for wave 2", 0)
	})
}

func TestHarmThatOutlastsItsRollbackIsNoBaseline(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		// A backlog is listed after five minutes with the image, and takes three to shrink.
		var runsSince, listedUntil time.Time
		u.editStatus = func(*ClusterStatus) {
			switch {
			case u.clusters[eu].runs.image != d.image:
				runsSince = time.Time{}
			case runsSince.IsZero():
				runsSince = time.Now()
			case time.Since(runsSince) > 5*time.Minute:
				listedUntil = time.Now().Add(3 * time.Minute)
			}
		}
		u.editReading = func(reading *gate.Reading) {
			if time.Now().Before(listedUntil) {
				reading.Problems = append(reading.Problems, problem.Item{Kind: problem.WebhookBehind})
			}
		}

		u.merge(d)
		u.pass(time.Hour)

		u.wantCommits("for wave 1", 2)
		u.wantCommits("for wave 2", 0)
	})
}

func TestOlderBacklogHidesNoNewOne(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		// The new backlog outlasts the rollback, so the second attempt must not take it for its baseline either.
		older := problem.Item{Kind: problem.WebhookBehind, Subject: "webhook archive", SinceMs: time.Now().Add(-time.Hour).UnixMilli()}
		var listedUntil time.Time
		u.editReading = func(reading *gate.Reading) {
			reading.Problems = append(reading.Problems, older)
			if u.clusters[eu].runs.image == d.image {
				listedUntil = time.Now().Add(3 * time.Minute)
			}
			if time.Now().Before(listedUntil) {
				reading.Problems = append(reading.Problems, problem.Item{Kind: problem.WebhookBehind, Subject: "webhook shop"})
			}
		}

		u.merge(d)
		u.pass(time.Hour)

		u.wantCommits("for wave 1", 2)
		u.wantCommits("for wave 2", 0)
	})
}

func TestOlderProblemThatFlapsStopsNoGoodChange(t *testing.T) {
	need.Tier(t, need.Slow)
	a := problem.Item{Kind: problem.WebhookBehind, Subject: "webhook a"}
	b := problem.Item{Kind: problem.WebhookBehind, Subject: "webhook b"}
	slowDisk := func(node string) problem.Item {
		return problem.Item{Kind: problem.DiskSlow, Region: "eu", Source: "core node " + node}
	}
	wordList := func(name string) problem.Item {
		return problem.Item{Kind: problem.FilterRefused, Region: "us", Source: "edge e1", Subject: "word list " + name}
	}

	// Each list lasts for three minutes.
	for name, cycle := range map[string][][]problem.Item{
		"one backlog stays, and another flaps": {{a, b}, {a}},
		"two backlogs take turns":              {{a}, {b}},
		"the same in a later wave's region":    {{wordList("a")}, {wordList("b")}},
		"a backlog comes and goes":             {{a}, {}},
		"two backlogs take turns with a gap":   {{a}, {b}, {}},
		"a slow disk moves":                    {{slowDisk("eu-0")}, {slowDisk("eu-1")}, {slowDisk("eu-2")}},
	} {
		t.Run(name, func(t *testing.T) {
			leaveAlone(t, func(u *unattended, d draft) {
				began := time.Now()
				u.editReading = func(reading *gate.Reading) {
					turn := int(time.Since(began) / (3 * time.Minute))
					reading.Problems = append(reading.Problems, cycle[turn%len(cycle)]...)
				}
				u.pass(10 * time.Minute)

				u.merge(d)
				u.pass(90 * time.Minute)

				u.wantEverywhere(d.service)
			})
		})
	}
}

func TestProblemThatAnEarlierWaveCausedIsNotOlder(t *testing.T) {
	need.Tier(t, need.Slow)
	wordList := func(name string) problem.Item {
		return problem.Item{Kind: problem.FilterRefused, Region: "us", Source: "edge e1", Subject: "word list " + name}
	}

	leaveAlone(t, func(u *unattended, d draft) {
		// The image harms us for two minutes from eu, and for good once it runs there.
		var soakBegan time.Time
		u.editReading = func(reading *gate.Reading) {
			if soakBegan.IsZero() && strings.Contains(u.waits, "soaking") {
				soakBegan = time.Now()
			}

			reading.Problems = append(reading.Problems, wordList("old"))
			if u.clusters[us].runs.image == d.image || time.Since(soakBegan) < 2*time.Minute {
				reading.Problems = append(reading.Problems, wordList("en"))
			}
		}

		u.merge(d)
		u.pass(2 * time.Hour)

		u.wantCommits("for wave 2", 2)
		u.wantCommits("for wave 3", 0)
	})
}

// untilTrue lets time pass until a condition holds.
func (u *unattended) untilTrue(what string, holds func() bool) {
	u.Helper()
	for began := time.Now(); !holds(); u.tick() {
		if time.Since(began) > time.Hour {
			u.Fatalf("an hour has passed without %s; the controller says: %s, %v", what, u.waits, u.err)
		}
	}
}

// untilCommits lets time pass until count commits have a text in their subject.
func (u *unattended) untilCommits(text string, count int) {
	u.Helper()
	u.untilTrue("a commit with "+text, func() bool { return strings.Count(strings.Join(u.subjects, "\n"), text) >= count })
}

func TestProblemThatEndedExcusesNoneThatStays(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		// The image stops a webhook for good. The old version has one backlog there while it is watched.
		var withdrawnAt time.Time
		u.editReading = func(reading *gate.Reading) {
			backlog := problem.Item{Kind: problem.WebhookBehind, Subject: "webhook shop"}
			if age := time.Since(withdrawnAt); u.clusters[eu].runs.image == d.image || 5*time.Minute < age && age < 8*time.Minute {
				reading.Problems = append(reading.Problems, backlog)
			}
		}

		u.merge(d)
		u.untilCommits("was withdrawn", 1)
		withdrawnAt = time.Now()
		u.pass(80 * time.Minute)

		u.wantCommits("for wave 1", 2)
		u.wantCommits("for wave 2", 0)
		u.wantCommits("was rolled back", 1)
	})
}

func TestEndedProblemsThatTakeTurnsEndTheAttempt(t *testing.T) {
	need.Tier(t, need.Slow)
	backlog := func(name string) problem.Item {
		return problem.Item{Kind: problem.WebhookBehind, Subject: "webhook " + name}
	}

	leaveAlone(t, func(u *unattended, d draft) {
		began := time.Now()
		var withdrawnAt time.Time
		u.editReading = func(reading *gate.Reading) {
			reading.Problems = append(reading.Problems, backlog("old"))
			switch age := time.Since(withdrawnAt); {
			case u.clusters[eu].runs.image == d.image:
				turn := int(time.Since(began) / (4 * time.Minute))
				reading.Problems = append(reading.Problems, backlog([]string{"a", "b"}[turn%2]))
			case 5*time.Minute < age && age < 8*time.Minute:
				reading.Problems = append(reading.Problems, backlog("a"), backlog("b"))
			}
		}

		u.merge(d)
		u.untilCommits("was withdrawn", 1)
		withdrawnAt = time.Now()
		u.untilCommits("was rolled back", 1)

		u.wantCommits("for wave 2", 0)
	})
}

func TestSecondAttemptSurvivesInterruptions(t *testing.T) {
	need.Tier(t, need.Slow)
	pause := func(length time.Duration) func(*unattended) {
		return func(u *unattended) {
			_, err := u.openRepo().Pause(u.Context(), "lunch")
			u.check(err)
			u.pass(length)
			_, err = u.openRepo().Resume(u.Context())
			u.check(err)
		}
	}
	restart := func(u *unattended) {
		u.restart()
		u.watcher.Options.standIn = u
	}

	for name, test := range map[string]struct {
		wave      string
		commits   int
		interrupt func(*unattended)
	}{
		"a restart in the first wave":          {"for wave 1", 2, restart},
		"a pause in the first wave":            {"for wave 1", 2, pause(3 * time.Minute)},
		"a pause from one backlog to the next": {"for wave 3", 1, pause(16 * time.Minute)},
	} {
		t.Run(name, func(t *testing.T) {
			leaveAlone(t, func(u *unattended, d draft) {
				isListed := u.flapBacklog()
				u.merge(d)
				u.untilCommits(test.wave, test.commits)
				u.untilTrue("a gap", func() bool { return !isListed() })
				u.untilTrue("a backlog", isListed)
				u.pass(time.Minute)

				test.interrupt(u)
				u.pass(time.Hour)

				u.wantEverywhere(d.service)
			})
		})
	}
}

// flapBacklog lists a backlog for three minutes in every eight. The first one begins during the first wave.
func (u *unattended) flapBacklog() (isListed func() bool) {
	began := time.Now()
	isListed = func() bool {
		phase := time.Since(began) % (8 * time.Minute)
		return 4*time.Minute <= phase && phase < 7*time.Minute
	}

	u.editReading = func(reading *gate.Reading) {
		if isListed() {
			reading.Problems = append(reading.Problems, problem.Item{Kind: problem.WebhookBehind, Subject: "webhook a"})
		}
	}
	return isListed
}

func TestOtherMergesDoNotShortenTheWatch(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, test := range map[string]struct {
		after time.Duration
		edit  func(*draft)
	}{
		"more capacity": {2 * time.Minute, func(d *draft) { d.bounds[ap].max = 30 }},
		"a comment":     {9 * time.Minute, func(d *draft) { d.more = "# note\n" }},
	} {
		t.Run(name, func(t *testing.T) {
			leaveAlone(t, func(u *unattended, d draft) {
				u.flapBacklog()
				u.merge(d)
				u.untilCommits("was withdrawn", 1)

				u.pass(test.after)
				test.edit(&d)
				u.merge(d)
				u.pass(time.Hour)

				u.wantEverywhere(d.service)
			})
		})
	}
}

func TestRollbackBetweenAttemptsSaysWhatStopsTheNext(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.flapBacklog()
		u.merge(d)
		u.untilCommits("was withdrawn", 1)
		u.pass(2 * time.Minute)

		err := u.tryRollback(Rollback{})

		if err == nil || !strings.Contains(err.Error(), "will begin again") {
			t.Errorf("got the error %v, want one that warns of the next attempt", err)
		}
	})
}

func TestOldVersionIsWatchedOnlyBeforeARepetition(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		badImage := d.image
		u.editReading = func(reading *gate.Reading) {
			reading.Problems = append(reading.Problems, problem.Item{Kind: problem.WebhookBehind, Subject: "webhook archive"})
			if u.clusters[eu].runs.image == badImage {
				reading.Problems = append(reading.Problems, problem.Item{Kind: problem.WebhookBehind, Subject: "webhook shop"})
			}
		}

		// The rollback does not wait for the watch.
		u.merge(d)
		u.pass(9 * time.Minute)
		u.wantCommits("was withdrawn", 1)
		if !strings.Contains(u.waits, "come and go") {
			t.Errorf("the second attempt waits for %q, want it to watch the old version", u.waits)
		}

		// Neither does a fix.
		d.image = u.newImage("")
		u.merge(d)
		u.pass(3 * time.Minute)
		u.wantCommits("for wave 1", 2)
	})
}

func TestUnreachableEarlierWaveHidesNoProblem(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.faults[d.image] = "unfiltered@us-1"
		u.merge(d)
		u.until("wave 2: us-1: moved")

		u.clusters[eu].unreachable = true
		u.pass(10 * time.Minute)

		u.wantCommits("begin to roll back", 1)
	})
}

func TestUnmeasuredWaveIsWithdrawn(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, before := range map[string]func(u *unattended){
		"at once":         func(*unattended) {},
		"after its soak":  func(u *unattended) { u.until("wave 2: us-1: moved") },
		"after an excuse": startHarmfulPeak,
	} {
		t.Run(name, func(t *testing.T) {
			leaveAlone(t, func(u *unattended, d draft) {
				u.merge(d)
				before(u)

				u.silenceWhileItRuns(d.image)
				u.pass(time.Hour)

				u.wantCommits("was rolled back", 1)
				u.wantText(fmt.Sprint(u.err), "could not be measured")
			})
		})
	}
}

func startHarmfulPeak(u *unattended) {
	u.until("wave 1 is healthy; soaking")
	u.clusters[eu].users.Users *= 3
	u.clusters[eu].users.Failed = 10
	u.until("so the rollout waits")
}

func TestGoodImageOutlastsOtherTrouble(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, trouble := range map[string]func(u *unattended){
		"the Git server fails for one cluster": func(u *unattended) {
			u.until("wave 1 is healthy; soaking")
			end := time.Now().Add(3 * time.Minute)
			u.editStatus = func(row *ClusterStatus) {
				if row.Cluster == "eu-1" && time.Now().Before(end) {
					row.Source = "502 Bad Gateway"
				}
			}
		},
		"a problem begins while the wave waits for a Secret": func(u *unattended) {
			u.clusters[eu].noSecret = true
			u.pass(10 * time.Minute)
			u.clusters[eu].hasOlderProblem = true
			u.pass(10 * time.Minute)
			u.clusters[eu].noSecret = false
		},
		"one pod of eleven restarts": func(u *unattended) {
			u.until("wave 1 is healthy; soaking")
			last := time.Now()
			u.editReading = func(reading *gate.Reading) {
				for i := range 10 {
					reading.Restarts[fmt.Sprint("other-", i)] = gate.Restarts{Part: "edge"}
				}
				if reading.Cluster == "eu-1" && time.Since(last) < 2*time.Minute {
					reading.Restarts["other-0"] = gate.Restarts{Part: "edge", Count: 3, Last: last}
				}
			}
		},
		"one reading fails in each soak": func(u *unattended) {
			for range 5 {
				u.pass(9 * time.Minute)
				u.clusters[eu].unreachable = true
				u.tick()
				u.clusters[eu].unreachable = false
			}
			u.wantCommits("runs everywhere", 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			leaveAlone(t, func(u *unattended, d draft) {
				u.merge(d)
				trouble(u)
				u.pass(time.Hour)

				u.wantCommits("runs everywhere", 1)
			})
		})
	}
}

// The rollback of a first fix cannot end if it restores a version that is broken.
func TestSecondFixDoesNotWaitForBrokenVersion(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.editStatus = func(row *ClusterStatus) {
			row.Parts[0].Ready = false
			row.Parts[0].Failed = true
		}
		u.merge(d)
		u.until("moved to")

		d.image = u.newImage("")
		u.merge(d)
		u.pass(5 * time.Minute)

		u.wantCommits("1.0.2 for wave 1", 1)
	})
}
