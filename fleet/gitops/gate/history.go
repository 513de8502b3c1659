package gate

import (
	"maps"
	"math"
	"sort"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

const (
	// historyLength is the longest period that is evaluated, so that an hour without errors cannot hide a minute with errors.
	historyLength = 10 * time.Minute

	// An edge reports a leader election as a symptom for one Window, or for two if it is unlucky. So a symptom counts
	// only when it has lasted longer. The edge has already waited for evidence before it reports that users are refused.
	symptomPatience = 3 * experience.Window
	refusalPatience = experience.Window

	// minAffected is the share of a cluster's edges that must have a symptom. All of them run the change, so a
	// symptom on a few of many has another cause, such as their machine.
	minAffected = 0.25
)

// history has the recent readings of one cluster.
type history struct {
	Reading // the newest

	began   time.Time
	elapsed time.Duration // between the last two readings
	points  []point       // the oldest first
	edges   map[string]*edge

	users      float64 // of the edges that were read
	drained    bool
	unreadable persistence
	symptoms   map[experience.Symptom]persistence
	troubles   troubles

	unchangedSince time.Time       // since when it has been watched while no cluster runs a change; zero: one does
	olderCases     map[string]bool // the keys of the cases that it has had at such times, and of their kinds
	passingKinds   map[string]bool // the keys of the kinds that have begun while the old version was watched
	watchedFor     time.Duration   // since Reading.RepeatsAfter was set
}

// A point has what the cluster's edges had counted by a time, since the history began.
type point struct {
	at time.Time
	totals
}

// edge is what a history keeps of one process.
type edge struct {
	last  Sample
	judge experience.Judge // used if the edge is too old to judge itself
}

// persistence says for how long something has been true. The time runs backwards while it is not.
type persistence struct {
	present bool
	lasted  time.Duration
}

func (p *persistence) update(present bool, elapsed, patience time.Duration) {
	// A reading says little about the time before its Window.
	elapsed = min(elapsed, experience.Window)

	switch {
	case present && p.present:
		p.lasted = min(p.lasted+elapsed, patience)
	case !present:
		p.lasted = max(p.lasted-elapsed, 0)
	}
	p.present = present
}

func patienceWith(symptom experience.Symptom) time.Duration {
	if isRefusal(symptom) {
		return refusalPatience
	}
	return symptomPatience
}

// add records a reading. canaries is the number of the canary's connections to the cluster's region.
func (h *history) add(now time.Time, reading Reading, canaries int) {
	if h.began.IsZero() {
		h.began = now
		h.points = []point{{at: now}}
		h.edges = map[string]*edge{}
		h.symptoms = map[experience.Symptom]persistence{}
		h.forgetOlderCases()
	}
	h.Reading = reading
	h.elapsed = now.Sub(h.newest().at)
	h.unreadable.update(reading.Err != nil, h.elapsed, olderAfter)
	h.troubles.add(now, h.elapsed, reading)
	h.noteWatch()

	// A drained region sends away its users and the canary, so only its symptoms are left to judge.
	h.drained = false
	for _, sample := range reading.Edges {
		h.drained = h.drained || sample.Drained
	}
	if h.drained {
		h.Rules = Rules{AllowLockout: true}
	}

	// An edge that could not be read may still be there.
	if reading.Err == nil {
		maps.DeleteFunc(h.edges, func(id string, _ *edge) bool {
			_, exists := reading.Edges[id]
			return !exists
		})
	}

	next := point{at: now, totals: h.newest().totals}
	var users, usersAndCanaries float64
	affected := map[experience.Symptom]float64{}
	for id, sample := range reading.Edges {
		e := h.edges[id]
		if e == nil || sample.restartedSince(e.last) {
			e = &edge{last: sample}
			h.edges[id] = e
		}

		growth := totalsOf(sample, reading.Rules)
		growth.add(totalsOf(e.last, reading.Rules), -1)
		next.add(growth, 1)
		e.last = sample

		if sample.Service != nil {
			users += sample.Service.Users
		} else {
			usersAndCanaries += sample.Connections
		}
		for _, symptom := range e.symptoms(now) {
			affected[symptom]++
		}
	}
	h.users = users + max(usersAndCanaries-float64(canaries), 0)

	for _, symptom := range experience.Symptoms() {
		present := affected[symptom] > 0 && affected[symptom] >= minAffected*float64(len(reading.Edges))
		state := h.symptoms[symptom]
		state.update(present, h.elapsed, patienceWith(symptom))
		h.symptoms[symptom] = state
	}

	h.points = append(h.points, next)
	h.points = h.points[h.indexAt(now.Add(-historyLength)):]
}

// symptoms returns the verdict on an edge's last sample.
func (e *edge) symptoms(now time.Time) (symptoms []experience.Symptom) {
	if e.last.Service != nil {
		return e.last.Service.Symptoms
	}

	// The connections that such an edge has sent away may all have been the canary's.
	stalled := e.last.Disconnected && e.last.Connections > 0
	verdict := e.judge.Observe(experience.Sample{At: now, Counts: e.last.Counts, Users: int(e.last.Connections), Stalled: stalled})
	for _, name := range verdict.GetSymptoms() {
		symptoms = append(symptoms, experience.Symptom(name))
	}
	return symptoms
}

// scale returns how many edges each one that was read stands for.
func (h *history) scale() float64 { return 1 + float64(h.Unread)/float64(max(len(h.Edges), 1)) }

// allUsers estimates the users of all edges.
func (h *history) allUsers() float64 { return math.Round(h.users * h.scale()) }

func (h *history) newest() point { return h.points[len(h.points)-1] }

// indexAt returns the first point that is not before a time, or else the newest.
func (h *history) indexAt(at time.Time) int {
	return sort.Search(len(h.points)-1, func(i int) bool { return !h.points[i].at.Before(at) })
}

// A period has what a cluster's edges have counted between two readings.
type period struct {
	totals
	from   time.Time
	length time.Duration
}

// since returns the period from the first reading that is not before a time, until the newest.
func (h *history) since(from time.Time) period {
	return h.periodFrom(h.indexAt(from))
}

// last returns a period that ends now. It is shorter than length only if the history is.
func (h *history) last(length time.Duration) period {
	from := h.newest().at.Add(-length)
	index := h.indexAt(from)
	if h.points[index].at.After(from) {
		index = max(index-1, 0)
	}
	return h.periodFrom(index)
}

func (h *history) periodFrom(index int) period {
	first := h.points[index]
	p := period{totals: h.newest().totals, from: first.at, length: h.newest().at.Sub(first.at)}
	p.add(first.totals, -1)
	return p
}

// lifetime returns what the current edges have counted since they started. Its length is the uptime of the oldest.
func (h *history) lifetime() (p period) {
	for _, sample := range h.Edges {
		p.add(totalsOf(sample, h.Rules), 1)
		p.length = max(p.length, sample.Uptime)
	}
	return p
}

// lifetimeRates returns the current edges' average counts per second.
func (h *history) lifetimeRates() (rates totals) {
	for _, sample := range h.Edges {
		if sample.Uptime > 0 {
			rates.add(totalsOf(sample, h.Rules), 1/sample.Uptime.Seconds())
		}
	}
	return rates
}

// rates returns the period's counts per second.
func (p period) rates() (rates totals) {
	if p.length > 0 {
		rates.add(p.totals, 1/p.length.Seconds())
	}
	return rates
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
