package election

import (
	"slices"
	"time"
)

// A Report is what a node has measured. It is sent to the other voters, so fields may only be added.
type Report struct {
	Incarnation uint64          `json:"incarnation"` // changes when the node restarts
	Unfit       bool            `json:"unfit,omitempty"`
	Write       time.Duration   `json:"write"`      // a typical write to its logs
	LastWrite   time.Duration   `json:"last_write"` // the mean of the newest ones
	Links       map[string]Link `json:"links"`      // by the peer's ID

	// Waits says for how long its real requests to a peer have had no response, by the peer's ID. Short waits are left out.
	Waits map[string]time.Duration `json:"waits,omitempty"`
	// Proven has the IDs of the peers that have lately passed its trials.
	Proven []string `json:"proven,omitempty"`
}

// A Link sums up the recent probes from one node to another.
type Link struct {
	Incarnation uint64        `json:"incarnation"` // of the probed node
	Late        float64       `json:"late"`        // the share of probes that took much longer than the distance explains
	RoundTrip   time.Duration `json:"round_trip"`  // the 90th percentile
}

// replicationTime estimates the round trip of an entry. On a bad link that is longer than a probe's, because TCP's window
// shrinks, and each entry waits for those before it.
func (l Link) replicationTime() time.Duration {
	if l.Late >= lateShare {
		return 2 * l.RoundTrip
	}
	return l.RoundTrip
}

// A linkMeter times the probes to one peer.
type linkMeter struct {
	probes []probe // of the last window, the oldest first

	// The shortest round trip stands for the distance. Unlike an average, it is not raised by loss or a busy CPU, even
	// if those have been there from the start. It is kept for two periods, so a longer route becomes usual in the end.
	shortest         time.Duration
	previousShortest time.Duration
	periodBegan      time.Time
}

type probe struct {
	due      time.Time
	answered time.Time // zero: not yet
}

func (m *linkMeter) add(due time.Time, window time.Duration) {
	for len(m.probes) > 0 && due.Sub(m.probes[0].due) >= window {
		m.probes = m.probes[1:]
	}
	m.probes = append(m.probes, probe{due: due})
}

// answer records the response to a probe. It also ends the wait of the earlier ones, which could not be sent or were
// lost with their connection.
func (m *linkMeter) answer(due, now time.Time) {
	for i, p := range m.probes {
		if p.answered.IsZero() && !p.due.After(due) {
			m.probes[i].answered = now
		}
	}

	roundTrip := now.Sub(due)
	if m.periodBegan.IsZero() {
		m.shortest = roundTrip
	}
	if now.Sub(m.periodBegan) >= distancePeriod {
		m.previousShortest = m.shortest
		m.shortest = roundTrip
		m.periodBegan = now
	}
	m.shortest = min(m.shortest, roundTrip)
}

// link sums up the probes. One without a response counts with its age.
func (m *linkMeter) link(margin time.Duration, now time.Time) Link {
	if len(m.probes) == 0 {
		return Link{}
	}

	// A retransmission costs at least another round trip. Jitter costs less.
	distance := min(m.shortest, m.previousShortest)
	lateAfter := distance + max(distance, margin)

	late := 0
	roundTrips := make([]time.Duration, len(m.probes))
	for i, p := range m.probes {
		roundTrips[i] = now.Sub(p.due)
		if !p.answered.IsZero() {
			roundTrips[i] = p.answered.Sub(p.due)
		}
		if roundTrips[i] > lateAfter {
			late++
		}
	}
	slices.Sort(roundTrips)

	// The first few probes must not weigh as much as a whole window.
	count := max(len(roundTrips), windowBeats*probesPerBeat)
	return Link{Late: float64(late) / float64(count), RoundTrip: roundTrips[len(roundTrips)*9/10]}
}

// A writeMeter times the writes to a node's logs. It groups them by the second, so that one stall counts once, however
// many shards it hits. Seconds without a write are left out, so an idle node remembers its disk.
type writeMeter struct {
	means [5]time.Duration // the newest first
	count int              // writes in means[0]
	began time.Time        // of means[0]
}

func (m *writeMeter) add(took time.Duration, now time.Time) {
	if now.Sub(m.began) >= time.Second {
		copy(m.means[1:], m.means[:])
		m.count = 0
		m.began = now
	}
	m.count++
	m.means[0] += (took - m.means[0]) / time.Duration(m.count)
}

func (m *writeMeter) median() time.Duration {
	sorted := m.means
	slices.Sort(sorted[:])
	return sorted[len(sorted)/2]
}
