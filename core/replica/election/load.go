package election

import (
	"maps"
	"time"
)

const (
	// followBeats is how soon a successor must turn slow for the load to be the cause. Its predecessor's late probes must
	// first leave the window.
	followBeats = 2 * windowBeats
	// stayBeats is for how long a busy leader stays at most. Two faults in a row look just like load, so another node gets a
	// chance in the end.
	stayBeats = 600
)

// A takeOver is a node's succession to a slow leader. If the successor turns slow as soon as its predecessor has recovered,
// then leading is what makes a node slow, and a further election would not help.
type takeOver struct {
	predecessor string
	at          time.Time

	busySince time.Time // when the successor first looked slow; zero: it has not
	lastBusy  time.Time
}

// isCurrent reports whether slowness of the successor would still be put down to the load.
func (t *takeOver) isCurrent(beat time.Duration, now time.Time) bool {
	if t.busySince.IsZero() {
		return now.Sub(t.at) < followBeats*beat
	}
	return now.Sub(t.lastBusy) < followBeats*beat && now.Sub(t.busySince) < stayBeats*beat
}

// RecordLeaders notes the leader of each shard in which this node votes, or "" during an election.
func (d *Detector) RecordLeaders(leaders map[uint32]string, now time.Time) {
	maps.DeleteFunc(d.takeOvers, func(_ string, t *takeOver) bool { return !t.isCurrent(d.beat, now) })

	known := map[uint32]string{}
	for shard, leader := range leaders {
		previous := d.leaders[shard]
		if leader == "" {
			leader = previous
		}
		known[shard] = leader

		// The successor may have confirmed the suspicion a moment before this node.
		replacesSlowLeader := d.Standing(previous, now) >= Suspected && d.Standing(leader, now) < Suspected
		if replacesSlowLeader && d.takeOvers[leader] == nil {
			d.takeOvers[leader] = &takeOver{predecessor: previous, at: now}
		}
	}
	d.leaders = known
}

// excuseLoad removes the causes that have followed the leadership. causes has what is wrong with each node now, by ID.
func (d *Detector) excuseLoad(causes map[string]string, now time.Time) {
	for id, t := range d.takeOvers {
		// A follower writes as much as its leader, so a slow disk is the node's own fault.
		if causes[id] == "" || d.latest.reports[id].Write >= d.latest.margin {
			continue
		}
		_, predecessorReports := d.latest.reports[t.predecessor]
		if !predecessorReports || causes[t.predecessor] != "" {
			continue
		}

		delete(causes, id)
		if t.busySince.IsZero() {
			t.busySince = now
		}
		t.lastBusy = now

		// Otherwise the leadership would return to its home region, and leave again.
		d.probations[t.predecessor].continueFault(now)
	}
}

// Busy returns the nodes, this one included, that are slow only because they lead.
func (d *Detector) Busy(now time.Time) (ids []string) {
	for id, t := range d.takeOvers {
		confirmed := t.lastBusy.Sub(t.busySince) >= confirmBeats*d.beat
		if confirmed && now.Sub(t.lastBusy) < windowBeats*d.beat {
			ids = append(ids, id)
		}
	}
	return ids
}
