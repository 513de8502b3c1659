package controller

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gate"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// An outage says when something outside Barrage fails. Its times count from the merge.
type outage struct {
	from   time.Duration
	length time.Duration
	every  time.Duration // 0: only once
}

// A moment is one tick of a story with outages. The story says what is wrong at that time.
type moment struct {
	age      time.Duration // since the merge
	hasImage []bool        // by cluster

	problems []problem.Item
	refusing map[int]bool // the clusters that refuse a third of all messages
}

func (m *moment) isIn(o outage) bool {
	sinceStart := m.age - o.from
	if o.every > 0 && sinceStart > 0 {
		sinceStart %= o.every
	}
	return 0 <= sinceStart && sinceStart < o.length
}

func (m *moment) listIf(isListed bool, kind problem.Kind, region string) {
	if isListed {
		m.problems = append(m.problems, problem.Item{Kind: kind, Region: region})
	}
}

// mergeInto merges a new image, and lets a story run for 80 minutes. That begins a minute before the merge.
func (u *unattended) mergeInto(d draft, story func(m *moment)) {
	var now *moment
	u.editReading = func(reading *gate.Reading) { reading.Problems = append(reading.Problems, now.problems...) }

	for age := -time.Minute; age < 80*time.Minute; age += tickLength {
		now = &moment{age: age, refusing: map[int]bool{}}
		for _, c := range u.clusters {
			now.hasImage = append(now.hasImage, c.runs.image == d.image)
		}
		story(now)

		for i, c := range u.clusters {
			c.users.Failed = 0
			if now.refusing[i] {
				c.users.Failed = 10
			}
		}
		if age == 0 {
			u.merge(d)
		}
		u.tick()
	}
}

func TestFlakyHookStopsNoGoodChange(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, every := range []time.Duration{6 * time.Minute, 9 * time.Minute} {
		for _, from := range []time.Duration{2 * time.Minute, 3 * time.Minute} {
			t.Run(fmt.Sprintf("after %s and every %s", from, every), func(t *testing.T) {
				leaveAlone(t, func(u *unattended, d draft) {
					u.mergeInto(d, func(m *moment) {
						m.listIf(m.isIn(outage{from, 3 * time.Minute, every}), problem.HookNotAnswering, "eu")
					})

					u.wantEverywhere(d.service)
				})
			})
		}
	}
}

func TestOutageThatHarmsUsersBarsNoImage(t *testing.T) {
	need.Tier(t, need.Slow)
	for kind, region := range map[problem.Kind]string{
		problem.HookNotAnswering: "eu",
		problem.DiskSlow:         "us", // the leaders of eu's rooms may be there
	} {
		t.Run(string(kind), func(t *testing.T) {
			leaveAlone(t, func(u *unattended, d draft) {
				u.mergeInto(d, func(m *moment) {
					m.refusing[eu] = m.isIn(outage{from: 5 * time.Minute, length: 3 * time.Minute})
					m.listIf(m.refusing[eu], kind, region)
				})

				u.wantCommits("for wave 1", 1)
				u.wantText(fmt.Sprint(u.err), "status lists "+string(kind))
				u.wantText(fmt.Sprint(u.err), "its image is not barred")
			})
		})
	}
}

func TestOutageHidesNoImageThatHarmsUsers(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.mergeInto(d, func(m *moment) {
			isDown := m.isIn(outage{from: time.Minute, length: 40 * time.Minute})
			m.listIf(isDown, problem.DiskSlow, "eu")
			m.refusing[eu] = isDown || m.hasImage[eu]
		})

		u.wantCommits("for wave 1", 1)
		u.wantCommits("for wave 2", 0)
	})
}

// The first wave ends the outage, but users suffer until the last one.
func TestRepairThatNeedsAllWavesIsNotRolledBack(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.mergeInto(d, func(m *moment) {
			m.listIf(!m.hasImage[eu], problem.CoreNodeSlow, "eu")
			for i := range u.clusters {
				m.refusing[i] = slices.Contains(m.hasImage, false)
			}
		})

		u.wantEverywhere(d.service)
	})
}

func TestStatusGetsTimeToListTheCauseOfEachBreach(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.mergeInto(d, func(m *moment) {
			isBlip := m.isIn(outage{from: 3 * time.Minute, length: 10 * time.Second})
			m.refusing[eu] = isBlip || m.isIn(outage{from: 5 * time.Minute, length: 3 * time.Minute})
			m.listIf(m.isIn(outage{from: 5*time.Minute + 10*time.Second, length: 3 * time.Minute}), problem.HookNotAnswering, "eu")
		})

		u.wantText(fmt.Sprint(u.err), "its image is not barred")
	})
}

func TestWrongClockShieldsNoImage(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.mergeInto(d, func(m *moment) {
			m.listIf(true, problem.ClocksDiffer, "ap")
			m.refusing[eu] = m.hasImage[eu]
		})

		u.wantText(fmt.Sprint(u.err), "stays out")
	})
}

// The other regions excuse the harm for a while, so it is the problem that stops the wave.
func TestOutageOfAllRegionsIsNoBaseline(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.mergeInto(d, func(m *moment) {
			isDown := m.isIn(outage{from: 3 * time.Minute, length: 40 * time.Minute})
			for i, c := range u.clusters {
				m.listIf(isDown, problem.HookNotAnswering, c.region())
				m.refusing[i] = isDown || m.hasImage[i]
			}
		})

		u.wantCommits("for wave 1", 1)
		u.wantCommits("for wave 2", 0)
	})
}

func TestOlderOutageThatHarmsUsersLaterBarsNoImage(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.mergeInto(d, func(m *moment) {
			m.listIf(true, problem.HookNotAnswering, "eu")
			m.refusing[eu] = m.isIn(outage{from: 6 * time.Minute, length: 3 * time.Minute})
		})

		u.wantCommits("for wave 1", 1)
		u.wantText(fmt.Sprint(u.err), "its image is not barred")
	})
}

func TestSecondAttemptWaitsWhileAnOutageHarmsUsers(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.mergeInto(d, func(m *moment) {
			isDown := m.isIn(outage{from: 3 * time.Minute, length: 32 * time.Minute})
			m.listIf(isDown, problem.HookNotAnswering, "eu")
			m.refusing[eu] = m.age > 8*time.Minute && (isDown || m.hasImage[eu])
		})

		u.wantCommits("for wave 1", 2)
		u.wantCommits("for wave 2", 0)
	})
}

func TestOutageThatIsListedAtTheMergeMayReturn(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, story := range map[string]func(m *moment){
		"in a later wave": func(m *moment) {
			m.listIf(m.isIn(outage{-time.Minute, 3 * time.Minute, 16 * time.Minute}), problem.CoreNodeSlow, "us")
		},
		"with its harm": func(m *moment) {
			m.refusing[eu] = m.isIn(outage{-time.Minute, 3 * time.Minute, 8 * time.Minute})
			m.listIf(m.refusing[eu], problem.HookNotAnswering, "eu")
		},
	} {
		t.Run(name, func(t *testing.T) {
			leaveAlone(t, func(u *unattended, d draft) {
				u.mergeInto(d, story)

				u.wantCommits("for wave 1", 1)
				u.wantEverywhere(d.service)
			})
		})
	}
}

func TestFlakyHookHidesNoImageThatCannotReachIt(t *testing.T) {
	need.Tier(t, need.Slow)
	for from := 5 * time.Minute; from < 14*time.Minute; from += 2 * time.Minute {
		t.Run(fmt.Sprint("after ", from), func(t *testing.T) {
			leaveAlone(t, func(u *unattended, d draft) {
				u.mergeInto(d, func(m *moment) {
					isDown := m.isIn(outage{from, 3 * time.Minute, 9 * time.Minute})
					m.listIf(isDown || m.hasImage[eu], problem.HookNotAnswering, "eu")
				})

				u.wantCommits("for wave 1", 2)
				u.wantCommits("for wave 2", 0)
			})
		})
	}
}

func TestBriefOutageExcusesNoLaterWave(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		u.mergeInto(d, func(m *moment) {
			isDown := m.isIn(outage{from: 20 * time.Second, length: 40 * time.Second})
			isBroken := m.hasImage[us] && m.isIn(outage{0, 3 * time.Minute, 6 * time.Minute})
			m.listIf(isDown || isBroken, problem.HookNotAnswering, "us")
		})

		u.wantCommits("runs everywhere", 0)
	})
}
