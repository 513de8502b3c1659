package election

import (
	"cmp"
	"slices"
)

// agreeMS is how far two estimates may differ, in milliseconds, and still count as agreeing.
const agreeMS = 2000

// A Reading is what a voter knows of its shard's time, in Unix milliseconds.
type Reading struct {
	Term   uint64 // the newest term whose time the voter has seen
	TimeMS int64  // the shard's time, as that term's leader counts it, is at least this
	Sure   bool   // the voter's clock has run without interruption, so TimeMS is close to the real value

	// EstimateMS is that term's time according to the voter's wall clock, which may be wrong. 0: there is none.
	EstimateMS int64
}

// After returns the reading as it will be some milliseconds later.
func (r Reading) After(ms int64) Reading {
	r.TimeMS += ms
	if r.EstimateMS != 0 {
		r.EstimateMS += ms
	}
	return r
}

// StartTime returns the time at which a new leader resumes, from its own reading and those that came with its votes.
// complete is false if that leaves out an outage of unknown length.
func StartTime(readings []Reading, voters int) (ms int64, complete bool) {
	// An older term's time may include an outage that a later leader has left out. Adding it now would shorten every
	// duration that has begun since.
	newestTerm := slices.MaxFunc(readings, func(a, b Reading) int { return cmp.Compare(a.Term, b.Term) }).Term
	newest := slices.DeleteFunc(slices.Clone(readings), func(r Reading) bool { return r.Term != newestTerm })

	for _, reading := range newest {
		ms = max(ms, reading.TimeMS)
		complete = complete || reading.Sure
	}
	if complete {
		return ms, true
	}

	// No voter has measured the outage, so its length can only be estimated from the wall clock. At least two clocks
	// must agree, because a single wrong one could make messages expire early.
	quorum := max(voters/2+1, 2)
	for _, reading := range newest {
		if agreeing := estimatesNear(readings, reading.EstimateMS); len(agreeing) >= quorum {
			return max(ms, slices.Min(agreeing)), true
		}
	}
	return ms, false
}

func estimatesNear(readings []Reading, ms int64) []int64 {
	var estimates []int64
	for _, reading := range readings {
		if reading.EstimateMS != 0 && max(reading.EstimateMS-ms, ms-reading.EstimateMS) <= agreeMS {
			estimates = append(estimates, reading.EstimateMS)
		}
	}
	return estimates
}
