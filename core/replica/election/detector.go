package election

import (
	"maps"
	"slices"
	"time"
)

// A beat is Raft's heartbeat timeout, by default a second.
const (
	// probesPerBeat is the rate of Raft's heartbeats, so that both share their wake-ups.
	probesPerBeat = 4
	// windowBeats is for how long a probe or a report counts. It takes that many probes to tell heavy loss from bad luck.
	windowBeats = 10
	// confirmBeats is how long a suspicion must last. When all nodes slow down, their reports do not arrive at once.
	confirmBeats = 2
	// recoverBeats is how long a node still counts as slow after the last suspicion. A later one is a relapse.
	recoverBeats = 5

	// lateShare is the share of late probes from which a link is bad. A loss of 1 % in both directions delays about
	// 3 % of them, and a loss of 20 % in one direction about 25 %.
	lateShare = 0.125
	// clearFactor is how many times worse than another quorum a node must be.
	clearFactor = 4
	// minMargin is the smallest delay that is worth an election.
	minMargin = 100 * time.Millisecond
	// writesPerCommit counts an entry's own write, and the running one that it waits for.
	writesPerCommit = 2
	// distancePeriod is for how long the shortest round trip is remembered at least.
	distancePeriod = 30 * time.Minute
)

// A Standing says how far a node is trusted to lead. Higher is worse.
type Standing int

const (
	// Trusted nodes have nothing against them. That includes releases up to 0.4.0, which cannot be measured.
	Trusted Standing = iota
	// OnProbation nodes were slow or keep restarting, and have not earned leaders back yet.
	OnProbation
	// Suspected nodes have just begun to look slow.
	Suspected
	// Slow nodes lose their leaders. That includes those that cannot be used at all.
	Slow
)

// A Detector finds the slow nodes among one node and its peers. Every voter has one, whether it leads or not, so a new
// leader knows as much as the old one. It is not safe for concurrent use.
type Detector struct {
	self   string
	beat   time.Duration
	writes writeMeter
	load   loadMeter
	nodes  map[string]*history // self, and the peers that have reported or were found unusable
	latest measurements        // of the last call to Evaluate

	probations map[string]*probation // of all in nodes, and of those that were lately

	leaders   map[uint32]string    // by shard
	takeOvers map[string]*takeOver // by the successor's ID
}

// history is what is known about one incarnation of a node.
type history struct {
	meter    linkMeter
	report   Report
	reported time.Time

	suspectedSince time.Time // zero: it is not suspected
	lastSlow       time.Time
	cause          string
}

// isProbed is false for a peer that has never responded to a probe.
func (h *history) isProbed() bool { return h.report.Incarnation != 0 }

// NewDetector returns the detector of the node self. incarnation must differ at each start, and not be 0.
func NewDetector(self string, incarnation uint64, beat time.Duration) *Detector {
	return &Detector{
		self:       self,
		beat:       beat,
		nodes:      map[string]*history{self: {report: Report{Incarnation: incarnation}}},
		probations: map[string]*probation{self: {beat: beat}},
		takeOvers:  map[string]*takeOver{},
	}
}

// ProbeInterval returns the time between two probes. It is halved while any are late, for a quicker and surer verdict.
func (d *Detector) ProbeInterval() time.Duration {
	for _, link := range d.nodes[d.self].report.Links {
		if link.Late > 0 {
			return d.beat / probesPerBeat / 2
		}
	}
	return d.beat / probesPerBeat
}

// RecordProbe notes that a probe to each peer was due. It is timed from then, so a wait for the CPU counts too.
func (d *Detector) RecordProbe(due time.Time) {
	for id, node := range d.nodes {
		if id != d.self && node.isProbed() {
			node.meter.add(due, windowBeats*d.beat)
		}
	}
}

// RecordResponse notes a peer's response to a probe. report is nil if the peer has no new one.
func (d *Detector) RecordResponse(peer string, due time.Time, report *Report, now time.Time) {
	node := d.nodes[peer]
	if report != nil {
		// A node that has restarted is measured anew. Its silence meanwhile says nothing about its health.
		if node == nil || node.report.Incarnation != report.Incarnation {
			node = &history{}
			d.nodes[peer] = node
		}
		node.report = *report
		node.reported = now
		d.probationOf(peer).recordReport(report.Incarnation, now)
	}

	if node != nil {
		node.meter.answer(due, now)
	}
}

func (d *Detector) probationOf(id string) *probation {
	if d.probations[id] == nil {
		d.probations[id] = &probation{beat: d.beat}
	}
	return d.probations[id]
}

// RecordWrite notes a write to one of this node's logs.
func (d *Detector) RecordWrite(bytes int, took time.Duration, now time.Time) {
	d.writes.add(took, now)
	d.load.add(bytes, d.beat, now)
}

// StopMeasuring drops the measurements of a peer that has left, or refuses probes. Its probation goes on, because a node
// also refuses them while it stops.
func (d *Detector) StopMeasuring(peer string) {
	if d.nodes[peer] != nil {
		delete(d.nodes, peer)
		d.probations[peer].excuseSilence()
	}
}

// Evaluate updates the standings, and returns the report for the peers. voterSets has the voters of each shard in which
// this node votes. It should be called about twice in a beat.
func (d *Detector) Evaluate(voterSets [][]string, unfit bool, now time.Time) Report {
	d.measure(unfit, now)

	slow := map[string]string{}
	waits := map[string]time.Duration{}
	for _, voters := range voterSets {
		for _, id := range voters {
			if _, cause := d.latest.compare(id, voters); cause != "" {
				slow[id] = cause
			}
			if wait := d.quorumWait(id, voters, now); wait > 0 {
				waits[id] = max(waits[id], wait)
			}
		}
	}
	d.excuseLoad(slow, waits, now)

	// A node that accepts no connection may lead, and yet never have been probed.
	for id := range waits {
		if d.nodes[id] == nil {
			d.nodes[id] = &history{}
		}
	}

	for id, node := range d.nodes {
		if d.isUnusable(id, waits[id], now) {
			node.update(describeWait(waits[id]), 0, d.probationOf(id), now) // the waits were its confirmation
		} else {
			node.update(slow[id], confirmBeats*d.beat, d.probationOf(id), now)
		}
	}

	maps.DeleteFunc(d.probations, func(id string, p *probation) bool {
		return d.nodes[id] == nil && now.Sub(p.lastReport) >= forgetBeats*d.beat
	})
	return d.nodes[d.self].report
}

// measure renews this node's report, and gathers it with those of the peers.
func (d *Detector) measure(unfit bool, now time.Time) {
	self := d.nodes[d.self]
	self.reported = now
	self.report.Unfit = unfit
	self.report.Write = d.writes.median()
	self.report.LastWrite = d.writes.means[0]
	self.report.Links = map[string]Link{}

	// An operator who sets a longer heartbeat expects longer delays.
	d.latest = measurements{reports: map[string]Report{}, incarnations: map[string]uint64{}, margin: max(minMargin, d.beat/10)}
	for id, node := range d.nodes {
		if id != d.self && node.isProbed() {
			link := node.meter.link(d.latest.margin, now)
			link.Incarnation = node.report.Incarnation
			self.report.Links[id] = link
		}

		d.latest.incarnations[id] = node.report.Incarnation
		if now.Sub(node.reported) < windowBeats*d.beat {
			d.latest.reports[id] = node.report
		}
	}
}

// update records why the node looks slow now, or "" if it does not. It counts as slow once that has lasted for confirmAfter.
func (h *history) update(cause string, confirmAfter time.Duration, probation *probation, now time.Time) {
	if cause == "" {
		h.suspectedSince = time.Time{}
		return
	}
	if h.suspectedSince.IsZero() {
		h.suspectedSince = now
	}

	switch {
	case now.Sub(h.lastSlow) < recoverBeats*probation.beat:
		probation.continueFault(now)
	case now.Sub(h.suspectedSince) >= confirmAfter:
		probation.beginFault(now)
	default:
		return
	}
	h.lastSlow = now
	h.cause = cause
}

// Standing returns the standing of this node or a peer.
func (d *Detector) Standing(id string, now time.Time) Standing {
	node, measured := d.nodes[id]
	probation, known := d.probations[id]

	switch {
	case measured && now.Sub(node.lastSlow) < recoverBeats*d.beat:
		return Slow
	case measured && !node.suspectedSince.IsZero():
		return Suspected
	case known && probation.lasts(now):
		return OnProbation
	}
	return Trusted
}

// SlowPeers returns what is wrong with each slow peer, by ID. A peer that has fallen silent is down rather than slow. This
// node is left out too, because it cannot tell its own isolation from the end of all others.
func (d *Detector) SlowPeers(now time.Time) map[string]string {
	causes := map[string]string{}
	for id, node := range d.nodes {
		_, reports := d.latest.reports[id]
		if id != d.self && reports && d.Standing(id, now) == Slow {
			causes[id] = node.cause
		}
	}
	return causes
}

// Replacement returns the voter that should take a shard from its leader, if that is slow. The choice does not depend
// on small differences in speed, so that all voters make the same one.
func (d *Detector) Replacement(g Group, leader string, priority Priority, now time.Time) (string, bool) {
	if d.Standing(leader, now) != Slow {
		return "", false
	}

	// The election must be won without the slow node.
	fit := g.rotated().voters(func(m Member) bool {
		report, reports := d.latest.reports[m.ID]
		return m.ID != leader && reports && !report.Unfit
	})
	if !g.isQuorum(len(fit)) {
		return "", false
	}

	// A drained node would give the shard straight back, and another slow one would lose it again.
	voters := g.voterIDs()
	isUnusable := func(id string) bool { return d.isUnusable(id, d.quorumWait(id, voters, now), now) }
	faster, _ := d.latest.compare(leader, voters)
	if isUnusable(leader) {
		faster = voters
	}
	candidates := slices.DeleteFunc(fit, func(m Member) bool {
		evenFaster, _ := d.latest.compare(m.ID, voters)
		drained := priority.excludes(m.ID) && !priority.excludes(leader)
		return !slices.Contains(faster, m.ID) || len(evenFaster) > 0 || isUnusable(m.ID) || drained
	})
	if len(candidates) == 0 {
		return "", false
	}
	return slices.MaxFunc(candidates, priority.compare).ID, true
}
