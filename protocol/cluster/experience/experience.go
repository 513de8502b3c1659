// Package experience defines the measure of service: whether people get in, whether their messages are accepted, and how
// old chat is when it arrives. Each edge judges its own users. Status, the console and the alerts only show that verdict.
//
// The package is pure. See docs/adr/0081-health-is-what-users-experience.md.
package experience

import (
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Window is the time that a verdict covers.
const Window = 15 * time.Second

// A Symptom is a way in which users suffer.
type Symptom string

// The symptoms. Their values are in metrics and reports.
const (
	LockedOut  Symptom = "locked_out"  // many of the people who try to get in are refused
	TurnedAway Symptom = "turned_away" // the service cannot handle its arrivals
	Unheard    Symptom = "unheard"     // many of the people who try to speak are refused
	Failing    Symptom = "failing"     // messages fail through no fault of their senders
	Slow       Symptom = "slow"        // senders wait for acknowledgements
	Late       Symptom = "late"        // chat is old when it arrives
	Stalled    Symptom = "stalled"     // core does not serve the edge, so there may be no chat whose age could be measured
)

// Symptoms returns all symptoms.
func Symptoms() []Symptom {
	return []Symptom{LockedOut, TurnedAway, Unheard, Failing, Slow, Late, Stalled}
}

const (
	// MaxAck and maxAge are the times for nine in ten acknowledgements and deliveries. They leave time for a quorum around the world.
	MaxAck = time.Second
	maxAge = 2 * time.Second

	maxSlowShare = 0.1
	maxShedShare = 0.1
	// MaxFailedShare is low, because one broken shard of many fails only a small share of all messages.
	MaxFailedShare = 0.01

	// MinCases is how often something must happen before it is more than bad luck.
	MinCases = 3
	// quietWindow is how far back a quiet edge looks for those cases.
	quietWindow = 2 * time.Minute
)

// A Sample is what an edge knows at one moment.
type Sample struct {
	At     time.Time
	Counts Counts // since the edge started

	Users   int  // connected now
	Stalled bool // core does not serve the edge

	// The people at each step. They are zero if the judge has only the counters of an edge of 0.4.0.
	Connecting, Joining, Speaking Census
}

// A Judge turns the samples of one edge into verdicts. The zero value is ready to use, and the first sample marks the
// edge's start.
type Judge struct {
	history history
}

// Observe adds a sample, and returns the verdict on the last Window.
func (j *Judge) Observe(sample Sample) *rpc.Experience {
	j.history.add(sample)
	recent := j.history.last(Window)

	// A user who cannot connect never tries to join, so the earlier step comes first.
	entering := sample.Connecting
	if !entering.TooMany && (sample.Joining.TooMany || sample.Joining.Failed > entering.Failed) {
		entering = sample.Joining
	}
	speaking := sample.Speaking

	verdict := &rpc.Experience{
		Users:    uint32(sample.Users),
		Entered:  uint32(recent.Connects),
		Shed:     uint32(recent.Shed),
		Accepted: uint32(recent.Acks.total()),
		Failed:   uint32(recent.Failed),
		AckP90Ms: recent.Acks.p90MS(),
		AgeP90Ms: recent.Ages.p90MS(),
		Entering: entering.turnout(),
		Speaking: speaking.turnout(),
	}

	var mostRefused uint64
	for reason, refused := range recent.Refused {
		verdict.Refused += uint32(refused)
		if refused > mostRefused {
			mostRefused = refused
			verdict.Refusal = Reason(reason).String()
		}
	}

	present := map[Symptom]bool{
		LockedOut: entering.TooMany && !entering.ByService,
		Unheard:   speaking.TooMany && !speaking.ByService,
		Stalled:   sample.Stalled && j.history.hadUsers(), // it sends them away, and they may have nowhere to go
	}
	longerShares := sharesOf(j.history.last(quietWindow))
	for symptom, share := range sharesOf(recent) {
		// A quiet edge never has enough cases in one Window. If all of them were bad, earlier ones decide.
		onlyBad := share.bad > 0 && share.bad == share.all
		present[symptom] = share.exceeded() || onlyBad && longerShares[symptom].exceeded()
	}

	// One sender that overruns the service is not the service's failure, as long as others are heard.
	if speaking.Troubled == 1 && speaking.Tried > 1 {
		present[Failing] = false
	}
	present[TurnedAway] = present[TurnedAway] || entering.TooMany && entering.ByService
	present[Failing] = present[Failing] || speaking.TooMany && speaking.ByService

	for _, symptom := range Symptoms() {
		if present[symptom] {
			verdict.Symptoms = append(verdict.Symptoms, string(symptom))
		}
	}
	return verdict
}

// A share is the part of all cases that went badly.
type share struct {
	bad, all uint64
	limit    float64
}

// sharesOf returns the shares that decide on symptoms.
func sharesOf(counts Counts) map[Symptom]share {
	return map[Symptom]share{
		TurnedAway: {counts.Shed, counts.Shed + counts.Connects, maxShedShare},
		Failing:    {counts.Failed, counts.Failed + counts.Acks.total(), MaxFailedShare},
		Slow:       {counts.Acks.above(MaxAck), counts.Acks.total(), maxSlowShare},
		Late:       {counts.Ages.above(maxAge), counts.Ages.total(), maxSlowShare},
	}
}

// exceeded reports whether the bad cases are above the limit, and enough to tell.
func (s share) exceeded() bool {
	return s.bad >= MinCases && float64(s.bad) > s.limit*float64(s.all)
}
