package election

import (
	"maps"
	"time"
)

const (
	// heavyBytes in one beat are the least that could be too much for a node's links or CPU.
	heavyBytes = 64 << 10
	// loadBeats is for how long such a beat counts. Writes pause while a leader struggles, and while edges look for a better node.
	loadBeats = 30
	// reliefBeats is how soon a node recovers if only leading has made it slow. Its late probes must first leave the window.
	reliefBeats = windowBeats + 5
	// followBeats is how soon its successor's trouble must begin, or return, to be put down to the load.
	followBeats = 60
	// stayBeats is for how long a busy leader stays at most. Two faults in a row look just like load, so another node gets a
	// chance in the end.
	stayBeats = 600
	// busyWaits is how many times longer than WaitLimit a busy leader may be silent. One that is broken must still be replaced.
	busyWaits = 4
)

// A takeOver is a node's succession to a slow leader. If that cures the predecessor under a heavy load, and the successor turns
// slow, then leading is what makes a node slow. A further election would not help.
type takeOver struct {
	predecessor string
	at          time.Time
	cured       bool // the predecessor has recovered within reliefBeats

	busySince time.Time // when the successor first looked slow; zero: it has not
	lastBusy  time.Time
}

func (t *takeOver) isOver(beat time.Duration, now time.Time) bool {
	switch {
	case !t.cured:
		return now.Sub(t.at) >= reliefBeats*beat
	case t.busySince.IsZero():
		return now.Sub(t.at) >= followBeats*beat
	}
	return now.Sub(t.lastBusy) >= followBeats*beat || now.Sub(t.busySince) >= stayBeats*beat
}

// A loadMeter notices when much is written to a node's logs. All voters of a shard write the same, so they agree.
type loadMeter struct {
	began     time.Time // of the current beat
	bytes     int
	lastHeavy time.Time
}

func (m *loadMeter) add(bytes int, beat time.Duration, now time.Time) {
	if now.Sub(m.began) >= beat {
		m.began = now
		m.bytes = 0
	}

	m.bytes += bytes
	if m.bytes >= heavyBytes {
		m.lastHeavy = now
	}
}

// RecordLeaders notes the leader of each shard in which this node votes, or "" during an election.
func (d *Detector) RecordLeaders(leaders map[uint32]string, now time.Time) {
	maps.DeleteFunc(d.takeOvers, func(_ string, t *takeOver) bool { return t.isOver(d.beat, now) })

	known := map[uint32]string{}
	for shard, leader := range leaders {
		previous := d.leaders[shard]
		if leader == "" {
			leader = previous
		}
		known[shard] = leader

		// The successor may have confirmed the suspicion a moment before this node.
		replacesSlowLeader := d.Standing(previous, now) >= Suspected || d.isAwaited(previous, now)
		if leader != previous && replacesSlowLeader && d.Standing(leader, now) < Suspected && d.takeOvers[leader] == nil {
			d.takeOvers[leader] = &takeOver{predecessor: previous, at: now}
		}
	}
	d.leaders = known
}

// mayBeBusy reports whether a node's trouble would be put down to the load.
func (d *Detector) mayBeBusy(id string, now time.Time) bool {
	t := d.takeOvers[id]
	return t != nil && t.cured && now.Sub(d.load.lastHeavy) < loadBeats*d.beat
}

// excuseLoad removes the causes that have followed the leadership. slow has what the probes and writes show, by ID. waits has the
// nodes for which a quorum has waited for WaitLimit.
func (d *Detector) excuseLoad(slow map[string]string, waits map[string]time.Duration, now time.Time) {
	for id, t := range d.takeOvers {
		_, predecessorReports := d.latest.reports[t.predecessor]
		t.cured = t.cured || predecessorReports && slow[t.predecessor] == "" && !d.isAwaited(t.predecessor, now)
		if !d.mayBeBusy(id, now) {
			continue
		}

		// Otherwise the leadership would return to its home region, and leave again.
		d.probationOf(t.predecessor).continueFault(now)

		// A follower writes as much as its leader, so a slow disk is the node's own fault.
		hasSlowDisk := d.latest.reports[id].Write >= d.latest.margin
		if hasSlowDisk || slow[id] == "" && waits[id] == 0 {
			continue
		}

		delete(slow, id)
		if t.busySince.IsZero() {
			t.busySince = now
		}
		t.lastBusy = now
	}
}

// Busy returns the nodes, this one included, that are slow only because they lead.
func (d *Detector) Busy(now time.Time) (ids []string) {
	if now.Sub(d.load.lastHeavy) >= windowBeats*d.beat {
		return nil
	}

	for id, t := range d.takeOvers {
		if t.lastBusy.Sub(t.busySince) >= confirmBeats*d.beat {
			ids = append(ids, id)
		}
	}
	return ids
}
