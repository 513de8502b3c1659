package rebalance

import (
	"iter"
	"slices"
)

// An edge with too many clients asks some to move, during a period called a round. This file decides which clients
// are asked, and keeps the same client from being moved again and again.

const (
	// Cooldown is how long a client is left alone after a move, or after a request that it has
	// ignored, in seconds.
	Cooldown = 600
	// maxMoves bounds the moves of a client that keeps landing on edges with too many clients.
	maxMoves = 3
	// moveDuration is how long the SDKs may need to finish a move, in seconds. They ignore another
	// request until then.
	moveDuration = 6
	// moveTimeout is how long a move may take if some endpoints do not respond, in seconds.
	moveTimeout = 60
	// idleAfter is how long after its last publish a client counts as idle, in seconds.
	idleAfter = 60
)

// A Mark is what an edge knows of a client's last move. The zero value means that there was none.
type Mark struct {
	At        Time
	Moves     uint8 // in a row; at maxMoves, it is not asked again during Cooldown
	Requested bool  // this connection was asked at that time
}

// RequestedAt returns the mark of a connection that is asked to move.
func RequestedAt(now Time) Mark { return Mark{At: now, Moves: maxMoves, Requested: true} }

// RedirectedAt returns the mark of a new connection that a busy edge asks to move. It is no part of a round.
func RedirectedAt(now Time) Mark { return Mark{At: now, Moves: 1, Requested: true} }

func (m Mark) active(now Time) bool { return m.At != 0 && now <= m.At+Cooldown }

// MovePending reports whether the client was recently asked to move. If its connection ends now, that counts as a move.
func (m Mark) MovePending(now Time) bool { return m.Requested && now <= m.At+moveTimeout }

// Arrived returns the mark of a client that continues an earlier connection, whose mark was
// last. Clients do not say why they reconnect, so while an edge of the pool is in a round,
// every such client counts as moved.
func (p *Planner) Arrived(now Time, last Mark, fromElsewhere bool) Mark {
	if !last.active(now) {
		last = Mark{}
	}

	poolInRound := p.movingAt != 0 && now <= p.movingAt+window
	if !poolInRound {
		return last
	}
	if fromElsewhere {
		p.arrived[0]++
	}

	// Only a client whose moves all belong to this edge's current round may be asked again soon.
	movedBeforeRound := last.At != 0 && last.At < p.round.began
	if p.round.began == 0 || movedBeforeRound {
		return Mark{At: now, Moves: maxMoves}
	}
	return Mark{At: now, Moves: min(last.Moves, maxMoves-1) + 1}
}

// A Client has the facts that decide whether a connection is asked to move.
type Client struct {
	Mark      Mark
	Published Time // when it last published
}

// A Chooser chooses clients at one moment. It does not refer to its Planner.
type Chooser struct{ now, roundBegan Time }

// Chooser returns the Chooser for now.
func (p *Planner) Chooser(now Time) Chooser { return Chooser{now, p.round.began} }

// Choose returns up to n clients to ask: idle ones, then those that publish, then those that
// have landed on this edge during its round. After the round, these wait for Cooldown too.
func Choose[T any](c Chooser, n int, clients iter.Seq2[T, Client]) []T {
	var idle, active, landed []T
	for id, client := range clients {
		list := &idle
		switch m := client.Mark; {
		case m.active(c.now):
			movedInRound := c.roundBegan != 0 && m.At >= c.roundBegan
			stillMoving := c.now < m.At+moveDuration
			if !movedInRound || stillMoving || m.Moves >= maxMoves {
				continue
			}
			list = &landed
		case client.Published != 0 && c.now < client.Published+idleAfter:
			list = &active
		}

		if len(*list) < n {
			*list = append(*list, id)
		}
		if len(idle) == n {
			break
		}
	}

	all := slices.Concat(idle, active, landed)
	return all[:min(n, len(all))]
}
