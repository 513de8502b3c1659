package election

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// freshBeats is for how long a peer's wait counts. It sends a new report twice in a beat.
const freshBeats = 2

// WaitLimit returns for how long a leader may leave a node's requests without any response. It covers an election, and a
// delayed renewal of a lease. An operator who sets a longer heartbeat expects longer delays.
func WaitLimit(beat time.Duration) time.Duration { return 3 * max(beat, time.Second) }

// RecordWaits notes for how long this node's real requests to each peer have had no response, by ID, and which peers have
// passed a trial.
func (d *Detector) RecordWaits(waits map[string]time.Duration, proven []string, now time.Time) {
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
	d.nodes[d.self].report.Proven = proven
}

// Doubted returns the peers that this node should try. One voter alone cannot tell a peer's fault from its own, so those are the
// peers for which others are waiting. While anybody waits for a leader, they also include its possible successors.
func (d *Detector) Doubted(now time.Time) (ids []string) {
	for witness := range d.nodes {
		for id := range d.waitsOf(witness, now) {
			if witness != d.self {
				ids = append(ids, id)
			}
			if id != d.self && slices.Contains(slices.Collect(maps.Values(d.leaders)), id) {
				ids = append(ids, without(slices.Collect(maps.Keys(d.nodes)), id)...)
			}
		}
	}

	slices.Sort(ids)
	return without(slices.Compact(ids), d.self)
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

	others := without(voters, id)
	isOther := func(proven string) bool { return slices.Contains(others, proven) }
	isSlowAlready := d.Standing(id, now) == Slow

	var waits []time.Duration
	for _, witness := range others {
		wait := d.waitsOf(witness, now)[id]
		if wait < WaitLimit(d.beat) || d.latest.hasMissedRestart(witness, id) {
			continue
		}

		// If no new connection works, as after a certificate has expired, an election would lose the old ones that still do.
		if isSlowAlready || slices.ContainsFunc(d.nodes[witness].report.Proven, isOther) {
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
