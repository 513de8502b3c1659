package experience

import (
	"maps"
	"math/bits"
	"time"
)

const (
	// maxRoster bounds the people of one kind and step, at about 120 bytes each. A quarter of them shows a share to within 3 %.
	maxRoster = 2048
	// failureMemory is how long a tab or a bot is recognised. Behind a load balancer, it returns to one edge only now and then.
	failureMemory = time.Hour
)

// A roster has the people of one kind. If they are too many, it keeps a sample: those whose hashes begin with enough zeros. So a
// person's failures and successes are either all seen, or none.
type roster struct {
	people map[uint64]*person
	zeros  int
}

// weight is the number of people for which each one in the roster stands.
func (r *roster) weight() int { return 1 << r.zeros }

// find returns a person, whom it adds if necessary, or nil if the person is not in the sample.
func (r *roster) find(hash uint64, now time.Duration) *person {
	if known := r.people[hash]; known != nil {
		return known
	}
	if bits.LeadingZeros64(hash) < r.zeros {
		return nil
	}

	if len(r.people) >= maxRoster {
		r.makeRoom(now)
		return r.find(hash, now)
	}

	if r.people == nil {
		r.people = map[uint64]*person{}
	}
	r.people[hash] = newPerson()
	return r.people[hash]
}

func (r *roster) forget(hash uint64) { delete(r.people, hash) }

// makeRoom first gives up the past, which only a quiet edge needs, and then half of the sample.
func (r *roster) makeRoom(now time.Duration) {
	r.dropOlderThan(peopleWindows[0], now)
	if len(r.people) > maxRoster/2 {
		r.zeros++
		maps.DeleteFunc(r.people, func(hash uint64, _ *person) bool { return bits.LeadingZeros64(hash) < r.zeros })
	}
}

// prune removes the people who no longer count, and widens the sample again after a crowd.
func (r *roster) prune(now time.Duration) {
	if r.zeros > 0 {
		r.dropOlderThan(peopleWindows[0], now)
		if len(r.people) < maxRoster/8 {
			r.zeros--
		}
	}

	maps.DeleteFunc(r.people, func(_ uint64, p *person) bool {
		return now-p.lastSeen >= failureMemory || now-p.lastSeen >= longWindow && p.failures == 0
	})
	r.forgetBusyPast(now)
}

// forgetBusyPast removes the people before the last minute, if they are many. Only a quiet edge needs the longest window.
func (r *roster) forgetBusyPast(now time.Duration) {
	isPast := func(p *person) bool { return p.lastTry != longAgo && now-p.lastTry >= time.Minute }

	past := 0
	for _, p := range r.people {
		if isPast(p) {
			past++
		}
	}
	if past <= enoughPeople {
		return
	}

	// A map never shrinks, so make a new one.
	kept := map[uint64]*person{}
	for hash, p := range r.people {
		if isPast(p) {
			p.lastTry = longAgo // without the successes of its time, a failure would weigh too much
		}
		if p.lastTry != longAgo || p.failures > 0 {
			kept[hash] = p
		}
	}
	r.people = kept
}

func (r *roster) dropOlderThan(age, now time.Duration) {
	maps.DeleteFunc(r.people, func(_ uint64, p *person) bool { return now-p.lastSeen >= age })
}
