package session

import (
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/wire"
)

// An edge that core does not serve is stranded. It keeps its connections, but asks its clients to move. Clients over
// UDP need care. Once Kubernetes marks the edge as not ready, their packets go to another edge, which does not know
// their connections, and they would take most of a minute to notice. So the request is sent while this edge is still
// ready, and tells them to wait until the load balancer has switched to other edges.
const (
	// lostAfter is how long core must be lost before clients are asked to move. Normally
	// an edge finds another core node sooner. Most of the time that it took to notice the loss counts.
	lostAfter = 4 * time.Second
	// LostGrace is how long an edge that has lost core still counts as ready for probes
	// with draining=ok: until all clients have been asked to move. Kubernetes reacts 2 s
	// later at the earliest, after three failed probes.
	LostGrace = lostAfter + 2*time.Second
	// lostWaitMin and lostWaitMax bound the delay after which a client moves.
	lostWaitMin = 5 * time.Second
	lostWaitMax = 10 * time.Second
	lostEvery   = 200 * time.Millisecond // how often watchCore checks the connection to core
	// strandedWait bounds that delay for clients over TCP, and for all if there is no load
	// balancer. They move soon, because they cannot publish.
	strandedWait = time.Second
	// repeatRequestAfter is when clients are asked a second time, including those who have come
	// since. It doubles each time: if all edges are lost, moving helps nobody.
	repeatRequestAfter = 10 * time.Second

	// A client that connects between two such requests is asked after a quarter of the outage's duration so far, within
	// these bounds. If core has no quorum, clients only circle between edges, so each scan asks at most arrivalsPerScan.
	minArrivalDelay = 2 * time.Second
	maxArrivalDelay = 30 * time.Second
	arrivalsPerScan = 50
	scanEvery       = time.Second
)

// watchCore runs in its own goroutine. It asks clients to move when core does not serve
// this edge, and may serve others.
func (s *Server) watchCore() {
	tick := time.NewTicker(lostEvery)
	defer tick.Stop()

	var schedule moveSchedule
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}

		core := s.Core.Service()
		now := time.Now()
		if core.Problem == nil {
			schedule = moveSchedule{}
		}

		// Useless means that the edge is connected to a core node that cannot serve it. Lost is the duration of the outage.
		stranded := core.Useless || core.Lost >= lostAfter
		if !stranded || now.Before(schedule.nextScan) {
			continue
		}

		// Moving helps only if there is another edge that core may serve.
		const withUDP, withoutUDP = true, false
		if core.Everywhere || len(s.Router.OtherEndpoints(withUDP)) == 0 {
			continue
		}

		sessions := slices.DeleteFunc(s.wheel.all(), func(c *Session) bool { return !c.is(connected) })
		due, everybody := schedule.scan(sessions, core.Lost, now)
		if everybody {
			s.Log.Warn("core does not serve this edge; asking its clients to move", "sessions", len(due), "reason", core.Problem)
		}

		hasTCPTarget := len(s.Router.OtherEndpoints(withoutUDP)) > 0
		balanced := s.Router.Balanced()
		for _, c := range due {
			if c.udp && balanced {
				c.requestReconnect("unavailable", lostWaitMin, lostWaitMax)
			} else if c.udp || hasTCPTarget {
				c.requestReconnect("unavailable", 0, strandedWait)
			}
		}
	}
}

// A moveSchedule decides when each client of a stranded edge is asked to move.
type moveSchedule struct {
	nextScan, nextRound time.Time
	backoff             time.Duration          // between two rounds, which ask everybody
	askAt               map[*Session]time.Time // when to ask each session; zero: it has been asked
}

// scan returns the sessions to ask now. lost is the duration of the outage so far.
func (m *moveSchedule) scan(sessions []*Session, lost time.Duration, now time.Time) (due []*Session, everybody bool) {
	m.nextScan = now.Add(scanEvery)
	everybody = !now.Before(m.nextRound)
	if everybody {
		m.backoff = max(2*m.backoff, repeatRequestAfter)
		m.nextRound = now.Add(m.backoff)
	}

	// The map is rebuilt, so that it forgets the sessions that have ended.
	askAt := make(map[*Session]time.Time, len(sessions))
	for _, c := range sessions {
		at, known := m.askAt[c]
		if !known {
			at = now.Add(min(max(lost/4, minArrivalDelay), maxArrivalDelay))
		}

		timeHasCome := !at.IsZero() && !now.Before(at)
		if everybody || timeHasCome && len(due) < arrivalsPerScan {
			due = append(due, c)
			at = time.Time{}
		}
		askAt[c] = at
	}

	m.askAt = askAt
	return due, everybody
}

// requestReconnect asks the client to reconnect elsewhere, after a random time between the two delays.
func (s *Session) requestReconnect(reason string, minDelay, maxDelay time.Duration) {
	s.sendReconnect(reason, minDelay, maxDelay, s.srv.Router.StrandedEndpoints(s.udp))
}

func (s *Session) sendReconnect(reason string, minDelay, maxDelay time.Duration, endpoints []string) {
	if !s.is(connected) {
		return
	}
	s.srv.met.moved.Inc()
	s.reply(&wire.ServerFrame{Body: &wire.ServerFrame_Reconnect{Reconnect: &wire.Reconnect{
		Reason: reason, WaitMinMs: uint64(minDelay.Milliseconds()), WaitMaxMs: uint64(maxDelay.Milliseconds()), Endpoints: endpoints,
	}}})
}
