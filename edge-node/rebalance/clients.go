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
	At        Time  // when the client moved, or was asked to
	Moves     uint8 // consecutive moves; at maxMoves, the client is not asked again during Cooldown
	Requested bool  // At is the time of a request to this connection, not of a completed move
}

// RequestedAt returns the mark of a connection that is asked to move. It sets Moves to the maximum, so that a client
// that ignores the request is not asked again during Cooldown.
func RequestedAt(now Time) Mark { return Mark{At: now, Moves: maxMoves, Requested: true} }

// RedirectedAt returns the mark of a new connection that a busy edge asks to move. It is no part of a round.
func RedirectedAt(now Time) Mark { return Mark{At: now, Moves: 1, Requested: true} }

func (m Mark) inCooldown(now Time) bool { return m.At != 0 && now <= m.At+Cooldown }

// MovePending reports whether the client was recently asked to move. If its connection ends now, that counts as a move.
func (m Mark) MovePending(now Time) bool { return m.Requested && now <= m.At+moveTimeout }

// Arrived records that a client has reconnected, and returns its new mark, given that of its previous connection.
// Clients do not say why they reconnect. So every reconnect counts as a move while any edge of the pool (the edges
// that can take each other's clients) is in a round, and for a few seconds afterwards.
func (p *Planner) Arrived(now Time, previous Mark, fromOtherEdge bool) Mark {
	if !previous.inCooldown(now) {
		previous = Mark{}
	}

	poolInRound := p.movingAt != 0 && now <= p.movingAt+window
	if !poolInRound {
		return previous
	}

	// Count the arrival for the current step, which has index 0. Load reports these counts, and they show the fuller edges
	// that moving clients helps.
	if fromOtherEdge {
		p.arrived[0]++
	}

	// Only a client whose moves all belong to this edge's current round may be asked again soon.
	movedBeforeRound := previous.At != 0 && previous.At < p.round.began
	if p.round.began == 0 || movedBeforeRound {
		return Mark{At: now, Moves: maxMoves}
	}
	return Mark{At: now, Moves: min(previous.Moves, maxMoves-1) + 1}
}

// A Client has the attributes that decide whether a connection is asked to move.
type Client struct {
	Mark      Mark
	Published Time // when it last published
}

// A Chooser is a snapshot of what Choose needs from a Planner, so that Choose can run without the Planner's lock.
type Chooser struct{ now, roundBegan Time }

// Chooser returns the Chooser for now.
func (p *Planner) Chooser(now Time) Chooser { return Chooser{now, p.round.began} }

// Choose returns up to n clients to ask. It prefers idle clients, then those that have published recently, and last
// those that have moved to this edge during its current round. All other clients in their Cooldown are skipped.
func Choose[T any](c Chooser, n int, clients iter.Seq2[T, Client]) []T {
	var idle, publishing, movedHere []T
	for id, client := range clients {
		list := &idle
		switch m := client.Mark; {
		case m.inCooldown(c.now):
			movedInRound := c.roundBegan != 0 && m.At >= c.roundBegan
			stillMoving := c.now < m.At+moveDuration
			if !movedInRound || stillMoving || m.Moves >= maxMoves {
				continue
			}
			list = &movedHere
		case client.Published != 0 && c.now < client.Published+idleAfter:
			list = &publishing
		}

		if len(*list) < n {
			*list = append(*list, id)
		}
		if len(idle) == n {
			break
		}
	}

	all := slices.Concat(idle, publishing, movedHere)
	return all[:min(n, len(all))]
}
