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

// isAwaited reports whether any voter is waiting for a node.
func (d *Detector) isAwaited(id string, now time.Time) bool {
	for witness := range d.nodes {
		if d.waitsOf(witness, now)[id] > 0 {
			return true
		}
	}
	return false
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

// quorumWait returns for how long a quorum of the voters has been waiting for a node, or 0 if that is less than WaitLimit.
func (d *Detector) quorumWait(id string, voters []string, now time.Time) time.Duration {
	if !slices.Contains(voters, id) {
		return 0
	}

	var waits []time.Duration
	for _, witness := range without(voters, id) {
		wait := d.waitsOf(witness, now)[id]
		if wait >= WaitLimit(d.beat) && !d.latest.hasMissedRestart(witness, id) {
			waits = append(waits, wait)
		}
	}

	quorum := len(voters)/2 + 1
	if len(waits) < quorum {
		return 0
	}
	slices.Sort(waits)
	return waits[len(waits)-quorum]
}

// isUnusable reports whether a result of quorumWait is too long.
func (d *Detector) isUnusable(id string, wait time.Duration, now time.Time) bool {
	if d.mayBeBusy(id, now) {
		return wait >= busyWaits*WaitLimit(d.beat)
	}
	return wait > 0
}

func describeWait(wait time.Duration) string {
	return fmt.Sprintf("the other core nodes cannot use it: their requests have had no response for %s. "+
		"Its links may be full, or drop large packets or new connections", wait.Round(time.Second))
}

// hasMissedRestart reports whether a witness speaks of another incarnation of a node than the one that this node knows.
func (m measurements) hasMissedRestart(witness, id string) bool {
	link, probed := m.reports[witness].Links[id]
	return probed && m.incarnations[id] != 0 && link.Incarnation != m.incarnations[id]
}
