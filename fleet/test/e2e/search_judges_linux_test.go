package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// The judges are pure. Their moments count from the start of the load, without the stalls of the test.
const (
	// A grey round follows greyBaseline without faults. Chat must be near normal from greyRecovery on.
	greyBaseline = 3 * time.Second
	greyRecovery = 20 * time.Second
	greyRound    = 2*flapPeriod + flapOutage
	// ageNoise allows for other seeds on the same CPUs. It is less than one retransmission costs.
	ageNoise = 150 * time.Millisecond

	flapPeriod = 12 * time.Second
	flapOutage = 4 * time.Second

	// overdueAge is the age from which a reader misses a message. The loss of a leader causes a longer wait.
	overdueAge = 1500 * time.Millisecond
	// statusGrace is for how long in a round the status may be wrong. Processes need some seconds to measure and report.
	statusGrace = 6 * time.Second

	// servedWithin tells service from none. It is far above a normal wait, even on busy CPUs.
	servedWithin = 3 * time.Second
	// failingLong and servedLong are the times after which the status must agree with a region's clients. Good service
	// takes longer to show, because the bad one must first leave the window that edges judge.
	failingLong = 15 * time.Second
	servedLong  = experience.Window + statusGrace
	// failingUsers is how many users must fail before a region does.
	failingUsers = 5

	// never is the arrival of a response that did not come.
	never = 24 * time.Hour
)

// A delivery is the way of one message to one reader, or of one request's response to its sender.
type delivery struct {
	sender  string
	reader  string
	sent    time.Duration
	arrived time.Duration
}

func (d delivery) age() time.Duration { return d.arrived - d.sent }

// An ageJudge checks the deliveries around a grey round.
type ageJudge func(deliveries []delivery, began time.Duration) error

// judgeAges requires that chat is near normal again, although the fault goes on.
func judgeAges(deliveries []delivery, began time.Duration) error {
	normal, recovered := agesAround(deliveries, began)
	if normal == 0 || recovered == 0 {
		return errors.New("no messages were delivered before the fault, or at its end")
	}

	if limit := normal*3/2 + ageNoise; recovered > limit {
		return fmt.Errorf("%v after the fault began, a tenth of the messages took %v; want at most %v", greyRecovery, recovered, limit)
	}
	return nil
}

// agesAround returns the 90th percentiles of the age before a grey round, and at its end.
func agesAround(deliveries []delivery, began time.Duration) (normal, recovered time.Duration) {
	var before, after []time.Duration
	for _, d := range deliveries {
		switch {
		case d.sent >= began-greyBaseline && d.arrived < began:
			before = append(before, d.age())
		case d.sent >= began+greyRecovery && d.sent < began+greyRound:
			after = append(after, d.age())
		}
	}
	return p90(before), p90(after)
}

// p90 returns 0 if there are no ages.
func p90(ages []time.Duration) time.Duration {
	if len(ages) == 0 {
		return 0
	}
	slices.Sort(ages)
	return ages[len(ages)*9/10].Round(time.Millisecond)
}

// judgePauses requires that only the first outage of flapping links pauses the chat.
func judgePauses(deliveries []delivery, began time.Duration) error {
	for _, d := range deliveries {
		overdueAt := d.sent + overdueAge - began
		if d.age() > overdueAge && overdueAt >= flapPeriod && overdueAt < greyRound {
			return fmt.Errorf("chat paused again %.1f s after the first outage began: %s waited for %.1f s",
				(d.sent - began).Seconds(), d.reader, d.age().Seconds())
		}
	}
	return nil
}

// judgeService requires that clients are served again, although the fault goes on.
func judgeService(waits []delivery, began time.Duration) error {
	_, recovered := agesAround(waits, began)
	if recovered == 0 {
		return errors.New("there were none at the end of the round")
	}

	if recovered > servedWithin {
		return fmt.Errorf("%v after the fault began, a tenth of them failed or took more than %v", greyRecovery, servedWithin)
	}
	return nil
}

// timeUntilServed returns how long after the start of a grey round the last overdue wait ended. A request that has failed
// counts until it was overdue.
func timeUntilServed(waits []delivery, began time.Duration) (longest time.Duration) {
	for _, d := range waits {
		ended := d.arrived
		if ended == never {
			ended = d.sent + overdueAge
		}
		if d.age() > overdueAge && d.sent < began+greyRound {
			longest = max(longest, ended-began)
		}
	}
	return longest
}

// A statusSample is what "barrage status" listed at one moment.
type statusSample struct {
	at       time.Duration
	problems []string          // symptoms and causes
	blamed   []string          // names of the processes in the causes
	states   map[string]string // of the service, by region
}

func (s statusSample) blamesAny(names []string) bool {
	return slices.ContainsFunc(s.blamed, func(name string) bool { return slices.Contains(names, name) })
}

// timeFalselyGreen returns for how long the status listed no problem while a quarter of the readers missed a message.
func timeFalselyGreen(samples []statusSample, deliveries []delivery, readers int) time.Duration {
	return timeWhile(samples, func(sample statusSample) bool {
		waiting := map[string]bool{}
		for _, d := range deliveries {
			if d.sent+overdueAge < sample.at && sample.at < d.arrived {
				waiting[d.reader] = true
			}
		}
		return len(sample.problems) == 0 && 4*len(waiting) >= readers
	})
}

// timeBlamingHealthy returns for how long the status blamed processes, but none of the faulty ones.
func timeBlamingHealthy(samples []statusSample, faulty []string) time.Duration {
	return timeWhile(samples, func(sample statusSample) bool { return len(sample.blamed) > 0 && !sample.blamesAny(faulty) })
}

// namesVictim reports whether the status blamed the victim in the second half of a grey round. An earlier sample does not
// count, because the fault must stay visible after the leaders have moved.
func namesVictim(samples []statusSample, victim string, began time.Duration) bool {
	return slices.ContainsFunc(samples, func(sample statusSample) bool {
		return sample.at >= began+greyRound/2 && slices.Contains(sample.blamed, victim)
	})
}

// A regionSeen is what the clients saw who use only one region.
type regionSeen struct {
	name       string
	healthy    bool // it has no fault
	acks       []delivery
	deliveries []delivery
}

// isFailing reports whether enough users have published failingLong before a moment, and have had no acknowledgement since.
func (r regionSeen) isFailing(at time.Duration) bool {
	since := at - failingLong
	waiting := map[string]bool{}
	for _, ack := range r.acks {
		if ack.sent <= since && ack.arrived > at {
			waiting[ack.reader] = true
		}
	}
	for _, ack := range r.acks {
		if since < ack.arrived && ack.arrived <= at {
			delete(waiting, ack.reader)
		}
	}
	return len(waiting) >= failingUsers
}

// isWellServed reports whether the region has had clients for servedLong before a moment, and none has had to wait in that time.
func (r regionSeen) isWellServed(at time.Duration) bool {
	since := at - servedLong
	hadClients := slices.ContainsFunc(r.acks, func(ack delivery) bool { return ack.sent <= since })
	hadToWait := slices.ContainsFunc(slices.Concat(r.acks, r.deliveries), func(d delivery) bool {
		return d.age() > experience.MaxAck && d.sent <= at && d.arrived > since
	})
	return hadClients && !hadToWait
}

// judgeRegionStatus requires that the status lists a region whose edge works, and does not contradict its clients.
func judgeRegionStatus(samples []statusSample, region regionSeen, began time.Duration) error {
	for _, sample := range samples {
		state, listed := sample.states[region.name]
		when := fmt.Sprintf("%.1f s after the fault began", (sample.at - began).Seconds())

		switch {
		case !listed && (region.healthy || region.isWellServed(sample.at)):
			return fmt.Errorf("%s, the status did not list %s, whose edge works", when, region.name)
		case (state == experience.Good || state == experience.Idle) && region.isFailing(sample.at):
			return fmt.Errorf("%s, %s was %s, but its clients had been failing for %v", when, region.name, state, failingLong)
		case state == experience.Degraded && region.isWellServed(sample.at):
			return fmt.Errorf("%s, %s was %s, but its clients had been well served for %v", when, region.name, state, servedLong)
		}
	}
	return nil
}

// timeline describes each change of the two views, as in "1 s good/-, 6 s degraded/-, 17 s degraded/failing".
func (r regionSeen) timeline(samples []statusSample, began time.Duration) string {
	var changes []string
	var previous string
	for _, sample := range samples {
		seen := "-"
		switch {
		case r.isFailing(sample.at):
			seen = "failing"
		case r.isWellServed(sample.at):
			seen = "served"
		}

		views := cmp.Or(sample.states[r.name], "missing") + "/" + seen
		if views != previous {
			changes = append(changes, fmt.Sprintf("%.0f s %s", (sample.at-began).Seconds(), views))
		}
		previous = views
	}
	return strings.Join(changes, ", ")
}

// timeWhile adds up the intervals at both ends of which a condition holds.
func timeWhile(samples []statusSample, holds func(statusSample) bool) (total time.Duration) {
	for i := 1; i < len(samples); i++ {
		if holds(samples[i-1]) && holds(samples[i]) {
			total += samples[i].at - samples[i-1].at
		}
	}
	return total
}
