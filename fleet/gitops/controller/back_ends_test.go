package controller

import (
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const firstSource, otherSource = "10.1.0.0/16", "10.2.0.0/16"

// withBackEnd rolls out a server API, which a back end in the first cluster calls. It returns that back end's rate.
func (u *unattended) withBackEnd(d *draft) *int {
	d.apiSource = firstSource
	u.roll(*d)
	rate := &u.clusters[eu].users.BackEnd
	*rate = 1
	u.tick()

	u.subjects = nil
	return rate
}

func TestBackEndsMustFindTheirNewRoute(t *testing.T) {
	need.Tier(t, need.Slow)

	for name, c := range map[string]struct {
		source     string
		newImage   bool
		callsEvery time.Duration // after the merge; 0: never
		restarts   bool          // the controller, whenever it waits for the back ends
		passes     bool
	}{
		"they are shut out":                  {source: otherSource},
		"and the controller restarts":        {source: otherSource, restarts: true},
		"the server API is switched off":     {},
		"they call now and then":             {source: otherSource, callsEvery: 8 * time.Minute, passes: true},
		"they stop, and their route remains": {source: firstSource, newImage: true, passes: true},
	} {
		t.Run(name, func(t *testing.T) {
			leaveAlone(t, func(u *unattended, d draft) {
				backEnd := u.withBackEnd(&d)
				d.apiSource = c.source
				if c.newImage {
					d.image = u.newImage("")
				}
				u.merge(d)
				for elapsed := time.Duration(0); elapsed < 2*time.Hour; elapsed += tickLength {
					*backEnd = 0
					if c.callsEvery > 0 && elapsed%c.callsEvery == 0 {
						*backEnd = 1
					}
					u.tick()

					if c.restarts && strings.Contains(u.waits, "no back end has used it") {
						c.restarts = false
						u.restart()
						u.watcher.Options.standIn = u
					}
				}

				u.wantCommits("for wave 1", 1)
				if c.passes {
					u.wantCommits("runs everywhere", 1)
					return
				}
				u.wantCommits("for wave 2", 0)
				records, _ := u.watcher.Repo.Rollouts()
				u.wantText(records[0].Evidence, "no back end has used it")
			})
		})
	}
}

func TestPassedWaveKeepsItsProofOfBackEnds(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		backEnd := u.withBackEnd(&d)
		d.apiSource = otherSource
		u.merge(d)
		u.until("wave 3 is healthy; soaking")

		*backEnd = 0
		u.restart()
		u.watcher.Options.standIn = u
		u.rest()

		u.wantCommits("runs everywhere", 1)
	})
}

func TestAnotherGateIsAnotherAttempt(t *testing.T) {
	need.Tier(t, need.Slow)
	leaveAlone(t, func(u *unattended, d draft) {
		*u.withBackEnd(&d) = 0
		d.apiSource = otherSource
		u.roll(d)
		u.wantCommits("runs everywhere", 0)

		d.allowLockout = true
		u.roll(d)

		u.wantCommits("runs everywhere", 1)
	})
}
