package gate

import (
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// No edge can count a back end that does not reach it, and a canary cannot stand where the back ends are. So status has no
// problem for that. Only the comparison with the time before the wave shows it.

const (
	// steadyWithin is the time in which back ends must have sent a few requests for more to be expected.
	steadyWithin = 30 * time.Second
	// backEndPatience is how long such back ends get to call a changed cluster.
	backEndPatience = 3 * steadyWithin
)

// hasSteadyBackEnds reports whether the edges that are read can be expected to get requests from back ends all the time.
func (h *history) hasSteadyBackEnds() bool {
	called := 0
	for _, sample := range h.Edges {
		if sample.Requests > 0 {
			called++
		}
	}

	// A few long-lived connections may next go to edges that are not read.
	canBeMissed := h.Unread > 0 && float64(called) < minAffected*float64(len(h.Edges))
	return !canBeMissed && h.last(steadyWithin).requests >= experience.MinCases
}

// backEndsUnknown says why the cluster's wave must wait to know its back ends; empty: it need not. withdrawn may be nil.
func (h *history) backEndsUnknown(withdrawn *baseline) string {
	switch {
	case h.hasSteadyBackEnds():
		return ""
	case withdrawn != nil && withdrawn.BackEnds:
		return "checking whether this ends without the change: " + noBackEnds
	case h.lifetime().requests > 0 && h.newest().at.Sub(h.began) < steadyWithin:
		return "measuring the service before the change"
	}
	return ""
}

const noBackEnds = "back ends no longer call the server API"

// findMissingBackEnds returns a harm until the first request shows that back ends can reach the changed cluster. They may
// also have stopped by themselves, so it is no proof against the change.
func (t *trial) findMissingBackEnds(r *round, h *history) []harm {
	t.backEndsSeen = t.backEndsSeen || h.since(t.began).requests > 0 || t.tookOver && h.lifetime().requests > 0
	if t.backEndsSeen || !t.baselineOf(h.Cluster).BackEnds || h.Rules.AllowLockout || h.Err != nil {
		return nil
	}

	missingFor := r.now.Sub(later(t.began, t.oldEdgesAt))
	return []harm{{text: noBackEnds, lasting: missingFor >= backEndPatience, isProblem: true, unproven: true}}
}
