package election

import (
	"fmt"
	"slices"
	"time"
)

// freshBeats is for how long a peer's wait counts. It sends a new report twice in a beat.
const freshBeats = 2

// WaitLimit returns for how long a leader may leave a node's requests without any response. It covers an election, and a
// delayed renewal of a lease. An operator who sets a longer heartbeat expects longer delays.
func WaitLimit(beat time.Duration) time.Duration { return 3 * max(beat, time.Second) }

// RecordWaits notes for how long this node's real requests to each peer have had no response, by ID.
func (d *Detector) RecordWaits(waits map[string]time.Duration, now time.Time) {
	reported := map[string]time.Duration{}
	for id, wait := range waits {
		// As with probes, a node that has restarted is measured anew.
		if probation := d.probations[id]; probation != nil && probation.incarnation != 0 {
			wait = min(wait, now.Sub(probation.firstReport))
		}
		if wait >= WaitLimit(d.beat)/2 {
			reported[id] = wait
		}
	}
	d.nodes[d.self].report.Waits = reported
}

// Doubted returns the peers for which other voters are waiting. This node should find out whether it can use them, because
// one voter alone cannot tell their fault from its own.
func (d *Detector) Doubted(now time.Time) (ids []string) {
	for witness := range d.nodes {
		for id := range d.waitsOf(witness, now) {
			if witness != d.self && id != d.self && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// waitsOf returns the waits that a node has reported, if they count. A leader cannot commit while its followers' disks hang,
// so an unfit node may itself be the cause.
func (d *Detector) waitsOf(witness string, now time.Time) map[string]time.Duration {
	node := d.nodes[witness]
	if node == nil || node.report.Unfit || now.Sub(node.reported) >= freshBeats*d.beat {
		return nil
	}
	return node.report.Waits
}

// unusable returns a cause if a quorum of the voters cannot use a node, or else "".
func (d *Detector) unusable(id string, voters []string, now time.Time) (cause string) {
	if !slices.Contains(voters, id) {
		return ""
	}

	var waits []time.Duration
	for _, witness := range without(voters, id) {
		wait := d.waitsOf(witness, now)[id]
		if wait >= WaitLimit(d.beat) && !d.latest.hasMissedRestart(witness, id) {
			waits = append(waits, wait)
		}
	}

	if len(waits) <= len(voters)/2 {
		return ""
	}
	return fmt.Sprintf("the other core nodes cannot use it: their requests have had no response for %s. "+
		"Its links may drop large packets or new connections", slices.Min(waits).Round(time.Second))
}

// hasMissedRestart reports whether a witness speaks of another incarnation of a node than the one that this node knows.
func (m measurements) hasMissedRestart(witness, id string) bool {
	link, probed := m.reports[witness].Links[id]
	return probed && m.incarnations[id] != 0 && link.Incarnation != m.incarnations[id]
}
