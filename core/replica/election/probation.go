package election

import "time"

const (
	// probationBeats is how long a slow node must be healthy before it gets leaders. Each relapse doubles that, up to
	// maxDoublings times, until the node has been healthy for forgetBeats.
	probationBeats = 20
	maxDoublings   = 5
	forgetBeats    = 3600

	// freeRestarts covers a rollout and its rollback. Each further restart counts as a fault, until the node has been up
	// for stableBeats.
	freeRestarts = 2
	stableBeats  = 600
)

// A probation says when a node has earned its leaders back. Unlike the measurements, it outlasts the node's restarts.
type probation struct {
	beat time.Duration

	current      penalty
	atLastReport penalty // without what the node's silence has added since

	incarnation uint64 // 0: it has not reported yet
	firstReport time.Time
	lastReport  time.Time
	restarts    int // since it was last stable
}

type penalty struct {
	relapses  int
	lastFault time.Time
	ends      time.Time
}

func (p *probation) lasts(now time.Time) bool { return now.Before(p.current.ends) }

// beginFault counts a new fault.
func (p *probation) beginFault(now time.Time) {
	p.current.relapses++
	if now.Sub(p.current.lastFault) >= forgetBeats*p.beat {
		p.current.relapses = 0
	}
	p.continueFault(now)
}

// continueFault starts the wait again.
func (p *probation) continueFault(now time.Time) {
	p.current.lastFault = now
	p.current.ends = now.Add((probationBeats * p.beat) << min(p.current.relapses, maxDoublings))
}

// excuseSilence takes back the faults since the last report. A node that is stopped looks just like one that is
// partitioned.
func (p *probation) excuseSilence() { p.current = p.atLastReport }

func (p *probation) recordReport(incarnation uint64, now time.Time) {
	if incarnation != p.incarnation {
		if p.incarnation != 0 {
			p.recordRestart(now)
		}
		p.incarnation = incarnation
		p.firstReport = now
	}

	p.lastReport = now
	p.atLastReport = p.current
}

func (p *probation) recordRestart(now time.Time) {
	p.excuseSilence()

	// A node proves nothing while it is down.
	if p.lasts(p.lastReport) {
		p.current.ends = p.current.ends.Add(now.Sub(p.lastReport))
	}

	if p.lastReport.Sub(p.firstReport) >= stableBeats*p.beat {
		p.restarts = 0
	}
	p.restarts++
	if p.restarts > freeRestarts {
		p.beginFault(now)
	}
}
