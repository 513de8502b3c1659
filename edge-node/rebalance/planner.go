// Package rebalance decides when an edge with too many clients asks some of them to move, how
// many, and which ones. It is pure: package session owns the clock and the connections.
// See docs/adr/0059-edges-rebalance-by-themselves.md.
package rebalance

import (
	"math"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Time counts seconds on a steady clock. It is small, because every session stores one. 0 means never.
type Time uint32

// StepEvery is the interval between two calls of Step.
const StepEvery = time.Second

// Durations, in seconds.
const (
	startDelay    = 8  // how long an excess must last before a round begins; by then, the other edges have reported again
	announceDelay = 2  // time for all edges to learn that a round has begun, so that they recognise moved clients
	window        = 10 // period over which moves are counted, and within which an asked client should move
	trialTimeout  = 15 // time for the emptier edges to report the clients of a trial
	firstRest     = 15 // the pause after a failed trial; it doubles with each failure, up to maxRest
	maxRest       = 600
)

// The pace, in clients.
const (
	trialSize = 24   // clients that may leave before there is proof that moving helps
	trialPace = 8    // clients per second during the trial
	minPace   = 20   // clients per second after the trial, at least
	maxPace   = 500  // and at most
	pacePart  = 0.03 // share of the edge's clients that move per second, between minPace and maxPace
	slowDown  = 5    // at most a fifth of the excess moves per second, because moves take time to show
	// At most backlog seconds' worth of moves may be unfinished. Moves take longer when the region is overloaded, and more
	// of them would make that worse.
	backlog = 2
	// Moving helps if at least one in minYield moved clients reaches an emptier edge. Behind a random load balancer, one
	// in six does when five edges become six, which is the smallest change that begins a round.
	minYield = 10
)

// beginAbove returns the number of sessions above which an edge with this fair share begins a round. The margin allows
// for a random load balancer, which alone causes differences of about the square root of the share.
func beginAbove(fair int) int { return fair + max(fair/5, 3*root(fair), 20) }

// stopAt returns the number of sessions at which an edge with this fair share stops moving clients.
func stopAt(fair int) int { return fair + max(fair/10, root(fair)) }

func root(n int) int { return int(math.Sqrt(float64(n))) }

// A Planner makes the decisions of one edge. The zero value is ready; calls must not overlap.
//
// It works in rounds. A round begins with a trial of a few clients, and continues at full pace
// only while the emptier edges report that clients arrive.
type Planner struct {
	state     rpc.EdgeLoad_State
	pool      uint64 // identifies the pool: the edges of the region that can take this edge's clients
	overSince Time   // since when the edge has had clearly too many clients
	restUntil Time   // no round begins before this time
	rest      Time   // the length of the last rest after a failed trial
	movingAt  Time   // when an edge of the pool was last known to be in a round
	round     round

	left, arrived [window]uint32  // clients that moved away and moved here in each step; index 0 is the current step
	underWay      [window]request // unfinished moves, indexed by the second of the request modulo window
}

// A request counts the clients that were asked in one second, and are still here.
type request struct {
	at      Time
	clients int
}

type round struct {
	began       Time // 0: there is no round
	announced   Time // when core first said that the pool is moving
	requestedAt Time // when a client was last asked to move
	unproven    int  // clients that have left since moving was last seen to help
}

// Input is what the edge knows at a step.
type Input struct {
	Now      Time
	Share    *rpc.Share // nil: there is no recent one
	Sessions int
	Movable  bool // some client may be asked; needed only if WantsClients
}

// WantsClients reports whether the next step needs Input.Movable, which takes time to find out.
func (p *Planner) WantsClients(now Time) bool {
	return p.round.began == 0 && p.overSince != 0 && now >= max(p.overSince+startDelay, p.restUntil)
}

// Step returns how many clients to ask now. Call Requested for each one.
func (p *Planner) Step(in Input) int {
	// Advance the windows by one step.
	for _, counts := range []*[window]uint32{&p.left, &p.arrived} {
		copy(counts[1:], counts[:])
		counts[0] = 0
	}

	share := in.Share
	now := in.Now
	if share.GetMoving() {
		p.movingAt = now
	}
	if share == nil || share.Hold {
		p.reset()
		return 0
	}
	if share.Pool != p.pool { // a new edge deserves a new trial
		p.pool = share.Pool
		p.rest = 0
		p.restUntil = 0
	}

	// Core has calculated the fair share from earlier reports. While a crowd arrives, every edge's current count exceeds
	// it, so use the reported count if that is lower.
	sessions := min(in.Sessions, int(share.Sessions))
	fair := int(share.Fair)
	switch {
	case p.round.began != 0:
		return p.pace(now, share, sessions)
	case sessions <= stopAt(fair) || len(share.Targets) == 0:
		p.reset()
	case sessions <= beginAbove(fair):
		// Keep the rest period, because a failed trial can bring an edge just below the limit.
		p.state = rpc.EdgeLoad_IDLE
		p.overSince = 0
	case p.overSince == 0:
		p.overSince = now
	case !p.WantsClients(now): // wait until the start delay and the rest period are over
	case in.Movable:
		p.state = rpc.EdgeLoad_MOVING
		p.round = round{began: now, requestedAt: now}
	default:
		p.state = rpc.EdgeLoad_WAITING
		p.restUntil = now + window
	}
	return 0
}

func (p *Planner) reset() {
	p.state = rpc.EdgeLoad_IDLE
	p.round = round{}
	p.overSince = 0
	p.rest = 0
	p.restUntil = 0
}

// pace returns how many clients to ask in this step of a round. It ends the round if nobody was asked for
// trialTimeout.
func (p *Planner) pace(now Time, share *rpc.Share, sessions int) int {
	r := &p.round
	fair := int(share.Fair)
	if share.Moving && r.announced == 0 {
		r.announced = now
	}

	helps := share.Arrived > 0 && uint64(share.Arrived)*minYield >= uint64(share.Left)
	if helps {
		r.unproven = 0
	}

	if now-r.requestedAt >= trialTimeout {
		p.endRound(now, sessions <= stopAt(fair))
		return 0
	}

	allEdgesKnow := r.announced != 0 && now >= r.announced+announceDelay
	shouldMove := sessions > stopAt(fair) && len(share.Targets) > 0
	awaitsProof := r.unproven >= trialSize
	if !allEdgesKnow || !shouldMove || awaitsProof {
		return 0
	}

	pace := trialPace
	if helps {
		pace = min(max(int(float64(sessions)*pacePart), minPace), maxPace)
	}

	freeBacklog := backlog * max(pace, minPace)
	for _, requested := range p.underWay {
		if now < requested.at+window {
			freeBacklog -= requested.clients
		}
	}
	return max(0, min(pace, freeBacklog, (sessions-fair)/slowDown+1))
}

func (p *Planner) endRound(now Time, balanced bool) {
	switch {
	case balanced:
		p.reset()
	case p.round.unproven >= trialSize:
		p.rest = min(max(2*p.rest, firstRest), maxRest)
		p.state = rpc.EdgeLoad_STUCK
		p.restUntil = now + p.rest
	default:
		p.state = rpc.EdgeLoad_WAITING
		p.restUntil = now + window
	}
	p.round = round{}
}

// Requested notes that a client was asked to move.
func (p *Planner) Requested(now Time) {
	p.round.requestedAt = now
	requested := &p.underWay[now%window]
	if requested.at != now {
		*requested = request{at: now}
	}
	requested.clients++
}

// Left notes that a client that was asked at this time has closed its connection.
func (p *Planner) Left(requestedAt Time) {
	if requested := &p.underWay[requestedAt%window]; requested.at == requestedAt {
		requested.clients--
	}
	p.left[0]++
	p.round.unproven++
}

// Load returns what the edge reports to core.
func (p *Planner) Load() *rpc.EdgeLoad {
	// A new Planner has the zero state, which is reported as IDLE.
	load := &rpc.EdgeLoad{State: max(p.state, rpc.EdgeLoad_IDLE)}
	for i := range window {
		load.Left += p.left[i]
		load.Arrived += p.arrived[i]
	}
	return load
}
