package simulate

import "time"

// A rule decides when a client's connection has heartbeats.
type rule interface {
	// idle simulates the silence that starts now. The state of the rule changes only in
	// finishSilence.
	idle(now time.Duration) silence
	// finishSilence tells the rule how the silence ended.
	finishSilence(now time.Duration, s silence)
}

// fixed is a client that sends heartbeats at a fixed interval.
type fixed struct {
	net      *network
	interval time.Duration
}

func (f *fixed) idle(now time.Duration) silence       { return f.net.clientBeats(now, f.interval) }
func (f *fixed) finishSilence(time.Duration, silence) {}

// mars is the rule of Tencent's Mars (smart_heartbeat.cc) for applications in the
// background. The client sends the heartbeats. After five answered heartbeats the
// interval grows by a minute; two unanswered ones in a row end the search. As in the
// original, the third heartbeat after a reconnect resets that count.
type mars struct {
	net               *network
	interval          time.Duration // the learnt interval
	usedInterval      time.Duration // the interval in use
	stable            bool          // the search has settled on interval
	beatsSinceConnect int           // answered beats of this connection
	successes         int           // answered beats that count towards the next increase
	failures          int           // unanswered beats in a row
	changedAt         time.Duration // when interval was last changed
}

// Constants of Mars' config.h.
const (
	marsMin      = 210 * time.Second
	marsMax      = 580 * time.Second // MaxHeartInterval less SuccessStep
	marsStep     = 60 * time.Second
	marsMargin   = 20 * time.Second
	marsFirst    = 3 // heartbeats at the shortest interval after each connect
	marsAnswered = 5
	marsFailed   = 2
	marsAge      = 7 * 24 * time.Hour
)

func newMars(n *network) *mars { return &mars{net: n, interval: marsMin, usedInterval: marsMin} }

func (m *mars) idle(now time.Duration) silence {
	m.usedInterval = m.interval
	if m.beatsSinceConnect < marsFirst {
		m.usedInterval = marsMin
	}
	return m.net.clientBeats(now, m.usedInterval)
}

func (m *mars) finishSilence(now time.Duration, s silence) {
	gotAnswer := s.ending == answered || s.ending == revived // the client cannot distinguish the two
	// The first heartbeats of a connection do not affect the search. Check that before a failure resets their count.
	if gotAnswer {
		m.beatsSinceConnect++
	}
	pastFirstBeats := m.beatsSinceConnect >= marsFirst
	if !gotAnswer {
		m.beatsSinceConnect = 0
	}
	if !pastFirstBeats {
		return
	}

	if gotAnswer {
		m.successes++
		m.failures = 0
	} else {
		m.failures++
	}

	switch {
	case gotAnswer && m.stable:
		// After a week, the search starts again.
		if m.interval < marsMax && now-m.changedAt >= marsAge {
			m.interval = min(m.interval+marsMargin, marsMax)
			m.successes = 0
			m.failures = 0
			m.stable = false
		}
	case m.usedInterval != m.interval:
		// The beat did not use the learnt interval, so it says nothing about it.
	case gotAnswer && m.successes >= marsAnswered:
		m.successes = 0
		m.changedAt = now
		m.stable = m.interval >= marsMax
		m.interval = min(m.interval+marsStep, marsMax)
	case !gotAnswer && m.usedInterval > marsMin && m.failures >= marsFailed:
		// A search steps back and settles. An interval that had settled starts again from the minimum.
		m.interval -= marsStep + marsMargin
		if m.stable {
			m.interval = marsMin
		}
		m.interval = max(m.interval, marsMin)
		m.stable = !m.stable
		m.successes = 0
		m.failures = 0
		m.changedAt = now
	}
}
