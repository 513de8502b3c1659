package simulate

import "time"

// A rule decides when a client's connection has heartbeats.
type rule interface {
	// idle simulates the silence that starts now. The state of the rule changes only in
	// done.
	idle(now time.Duration) silence
	// done tells the rule how the silence ended.
	done(now time.Duration, s silence)
}

// fixed is a client that sends heartbeats at a fixed interval.
type fixed struct {
	net      *network
	interval time.Duration
}

func (f *fixed) idle(now time.Duration) silence { return f.net.clientBeats(now, f.interval) }
func (f *fixed) done(time.Duration, silence)    {}

// mars is the rule of Tencent's Mars (smart_heartbeat.cc) for applications in the
// background. The client sends the heartbeats. After five answered heartbeats the
// interval grows by a minute; two unanswered ones in a row end the search. As in the
// original, the third heartbeat after a reconnect resets that count.
type mars struct {
	net      *network
	interval time.Duration // the learnt interval
	last     time.Duration // the interval in use
	stable   bool
	first    int // answered beats of this connection
	ok, bad  int
	changed  time.Duration // when interval was last changed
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

func newMars(n *network) *mars { return &mars{net: n, interval: marsMin, last: marsMin} }

func (m *mars) idle(now time.Duration) silence {
	m.last = m.interval
	if m.first < marsFirst {
		m.last = marsMin
	}
	return m.net.clientBeats(now, m.last)
}

func (m *mars) done(now time.Duration, s silence) {
	gotAnswer := s.ending == answered || s.ending == revived // the client cannot distinguish the two
	if gotAnswer {
		m.first++
	}
	pastFirstBeats := m.first >= marsFirst
	if !gotAnswer {
		m.first = 0
	}
	if !pastFirstBeats {
		return
	}

	if gotAnswer {
		m.ok++
		m.bad = 0
	} else {
		m.bad++
	}

	switch {
	case gotAnswer && m.stable:
		// After a week, the search starts again.
		if m.interval < marsMax && now-m.changed >= marsAge {
			m.interval = min(m.interval+marsMargin, marsMax)
			m.ok = 0
			m.bad = 0
			m.stable = false
		}
	case m.last != m.interval:
	case gotAnswer && m.ok >= marsAnswered:
		m.ok = 0
		m.changed = now
		m.stable = m.interval >= marsMax
		m.interval = min(m.interval+marsStep, marsMax)
	case !gotAnswer && m.last > marsMin && m.bad >= marsFailed:
		// A search steps back and settles. An interval that had settled starts again from the minimum.
		m.interval -= marsStep + marsMargin
		if m.stable {
			m.interval = marsMin
		}
		m.interval = max(m.interval, marsMin)
		m.stable = !m.stable
		m.ok = 0
		m.bad = 0
		m.changed = now
	}
}
