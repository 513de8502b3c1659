package experience

import (
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// MinPeople is how many people must have failed before that is more than their own business.
	MinPeople = 5
	// They must also be a tenth of those who tried. The margin keeps chance from reaching that share among a few people.
	maxFailedPeople = 0.1
	chanceMargin    = 2

	// A limit or a word list is at fault if fewer than one in minServedPart get past it.
	minServedPart = 20

	// enoughPeople in a short window make the longer ones needless.
	enoughPeople = 100
	// recoveryPause is how long nobody must have failed before successes show that a fault is over.
	recoveryPause = 2 * Window

	// backEndPatience is for how long a back end must keep failing. One suffices, because it speaks for a whole application.
	backEndPatience = 10 * time.Second
)

// peopleWindows are the periods in which people are counted. A busy edge decides by the first, and a quiet one needs the last.
var peopleWindows = [...]time.Duration{retryGrace + Window, time.Minute, longWindow}

const longWindow = 5 * time.Minute

// A Kind says how a person is known.
type Kind uint8

// The kinds.
const (
	User    Kind = iota // by a validly signed token, which nobody can make up
	BackEnd             // the same, for an application's server
	Address             // only by where the attempt came from
	numKinds
)

// An Attempt is one try of a person at one step: to connect, to join a room, or to speak.
type Attempt struct {
	Kind    Kind
	Person  uint64 // a uniform hash of its name or address
	Room    uint64 // a hash of the room that it tries to join
	Outcome Outcome
	Refusal string // what it was told, such as "audience"

	// These describe the token, if the outcome is Expired.
	TokenExpiry int64 // in Unix seconds
	TokenAge    time.Duration
}

// People remembers who has tried one step, and who has not succeeded since. It needs no history of what is usual. All times are
// those since any fixed moment. The zero value is ready to use. It is not safe for concurrent use.
type People struct {
	rosters [numKinds]roster
}

// Observe notes an attempt.
func (p *People) Observe(attempt Attempt, now time.Duration) {
	roster := &p.rosters[attempt.Kind]

	// An address that gets in is counted as its user.
	if attempt.Outcome == Moderated || attempt.Kind == Address && attempt.Outcome == Succeeded {
		roster.forget(attempt.Person)
	} else if person := roster.find(attempt.Person, now); person != nil {
		person.observe(attempt, now)
	}
}

// A Census is the result of a count of People.
type Census struct {
	Tried   uint32
	Failed  uint32 // those who have not succeeded since
	Refusal string // what most of those were told

	TooMany   bool // so many have failed that the cause cannot be their own
	ByService bool // the service has failed most of them, rather than refused them
	// Troubled is the number of people whom the service has failed in the last Window, even if they have succeeded too.
	Troubled uint32
}

func (c Census) turnout() *rpc.Turnout {
	return &rpc.Turnout{Tried: c.Tried, Failed: c.Failed, Refusal: c.Refusal}
}

// Count counts the people who have tried lately. connected is the number of users who are connected now.
func (p *People) Count(connected int, now time.Duration) Census {
	for kind := range p.rosters {
		p.rosters[kind].prune(now)
	}

	// Without a fault, the figures are those of the shortest window, like all others in a report.
	var census Census
	for i, window := range peopleWindows {
		count := p.countWindow(window, connected, now)
		tooMany := count.isTooMany()
		if tooMany && p.hasRecovered(count, now) {
			p.forgetFailures()
			tooMany = false
		}

		if i == 0 || tooMany {
			census = count.census(tooMany)
		}
		if tooMany || count.tried >= enoughPeople {
			break
		}
	}

	for _, backEnd := range p.rosters[BackEnd].people {
		if !census.TooMany && backEnd.keepsFailing(now) {
			census.TooMany = true
			census.ByService = backEnd.outcome == Failed
			census.Refusal = backEnd.refusal
			census.Failed = max(census.Failed, 1) // its last try may be before the window
			census.Tried = max(census.Tried, census.Failed)
		}
	}

	census.Troubled = p.countTroubled(now)
	return census
}

// countWindow counts the people whose last try is within a window.
func (p *People) countWindow(window time.Duration, connected int, now time.Duration) windowCount {
	var count windowCount
	var limited, persistent failures
	var expired expiredTokens

	for kind := range numKinds {
		weight := p.rosters[kind].weight()
		for _, person := range p.rosters[kind].people {
			if now-person.lastTry >= window {
				continue
			}

			switch person.evidence(kind, window, now) {
			case served:
				count.tried += weight
			case failed:
				count.failures.add(person, weight)
			case failedIfAll:
				limited.add(person, weight)
			case tokenExpired:
				expired.add(person, weight, now)
			case persistentStranger:
				persistent.add(person, weight)
			case undecided:
			}
		}
	}

	switch {
	case !expired.keepComing():
		persistent.merge(expired.waiting)
	case expired.all.people > count.tried:
		count.failures.merge(expired.all)
	}

	// A few bots and tabs fail all day. That matters only if they outnumber the connected users.
	if persistent.people > connected {
		count.failures.merge(persistent)
	}

	served := count.tried
	count.tried += count.failures.people + limited.people

	// In a raid, or in a room at its rate limit, many are refused while the others are served.
	if served < max(MinPeople, count.tried/minServedPart) && limited.people > served {
		count.failures.merge(limited)
	} else {
		count.limited = limited
	}
	return count
}

// hasRecovered reports whether the failures have stopped, and more people have succeeded since than the fault would have let
// through. Many never try again, so they would otherwise count until they leave the window.
func (p *People) hasRecovered(count windowCount, now time.Duration) bool {
	if now-count.failures.last < recoveryPause {
		return false
	}

	users := &p.rosters[User]
	var servedSince int
	for _, person := range users.people {
		if person.outcome == Succeeded && person.lastTry > count.failures.last {
			servedSince += users.weight()
		}
	}

	// If one in five fails, twelve successes in a row are unlikely. If all fail, one success is.
	servedBefore := count.tried - count.failures.people - count.limited.people - servedSince
	return servedSince > 0 && servedSince*count.failures.people >= 3*servedBefore
}

// forgetFailures keeps the people of a fault that is over from counting again with the next one who fails.
func (p *People) forgetFailures() {
	for kind := range numKinds {
		for _, person := range p.rosters[kind].people {
			if person.outcome != Succeeded {
				person.lastTry = longAgo
			}
		}
	}
}

// ForgetDeparted forgets the clients that have failed, and have not tried lately. It is for an edge that sends its clients
// elsewhere, where no success can show that a fault is over. Back ends are not sent elsewhere.
func (p *People) ForgetDeparted(now time.Duration) {
	for _, kind := range []Kind{User, Address} {
		for _, person := range p.rosters[kind].people {
			if person.outcome != Succeeded && now-person.lastTry >= peopleWindows[0] {
				person.lastTry = longAgo
			}
		}
	}
}

func (p *People) countTroubled(now time.Duration) (troubled uint32) {
	for kind := range numKinds {
		for _, person := range p.rosters[kind].people {
			if now-person.lastFailed < Window {
				troubled += uint32(p.rosters[kind].weight())
			}
		}
	}
	return troubled
}

// A windowCount is the people of one window.
type windowCount struct {
	tried    int
	failures failures
	limited  failures // those who are shown as failed, but raise no symptom
}

func (c windowCount) isTooMany() bool {
	return c.failures.known >= MinPeople && float64(c.failures.people) >= chanceMargin+maxFailedPeople*float64(c.tried)
}

func (c windowCount) census(tooMany bool) Census {
	shown := c.failures
	if !tooMany {
		shown = c.limited
		shown.merge(c.failures)
	}

	return Census{
		Tried:     uint32(c.tried),
		Failed:    uint32(shown.people),
		Refusal:   shown.commonestRefusal(),
		TooMany:   tooMany,
		ByService: 2*c.failures.byService > c.failures.people,
	}
}

// failures sums up people who have not succeeded.
type failures struct {
	people    int
	known     int // of those, the ones in a roster; the others are estimated from them
	byService int
	byRefusal map[string]int
	last      time.Duration // the time of the newest try
}

func (f *failures) add(p *person, weight int) {
	one := failures{people: weight, known: 1, last: p.lastTry}
	if p.outcome == Failed {
		one.byService = weight
	}
	f.merge(one)
	f.byRefusal[p.refusal] += weight
}

func (f *failures) merge(other failures) {
	f.people += other.people
	f.known += other.known
	f.byService += other.byService
	f.last = max(f.last, other.last)

	if f.byRefusal == nil {
		f.byRefusal = map[string]int{}
	}
	for refusal, people := range other.byRefusal {
		f.byRefusal[refusal] += people
	}
}

func (f *failures) commonestRefusal() (commonest string) {
	for refusal, people := range f.byRefusal {
		if most := f.byRefusal[commonest]; people > most || people == most && refusal < commonest {
			commonest = refusal
		}
	}
	return commonest
}
