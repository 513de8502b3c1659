package lane

import (
	"context"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/core/traffic"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

var errLevel = status.Error(codes.FailedPrecondition, "a command needs a higher level than this replica has reached")

// laneKey identifies a lane: one edge incarnation's commands to one shard.
type laneKey struct {
	edge  uint64
	shard uint32
}

// pendingProposal is a proposal that has no response yet.
type pendingProposal struct {
	generation, first uint64 // first is the ordinal of its first command
	count             int    // the number of commands
	cost              int    // the bytes that it takes from the budget
	via               *relay // nil: submitted on this node

	path *traffic.Path // of a relayed proposal
}

// lane is the state of a lane in one stream.
type lane struct {
	pending          []pendingProposal // oldest first, without gaps
	closedGeneration uint64            // the highest generation that was reset or replaced; its responses no longer count
	lastUsed         time.Time         // when the lane last had a proposal
}

// lanes are all lanes of one stream: of an edge's attach, or of another node's relay. Only the stream's reader may
// call propose; anything may call the other methods.
type lanes struct {
	router  *Router
	forward bool // whether to relay proposals to the leader's node
	limit   int  // the memory budget, in bytes
	out     *outbox

	mu    sync.Mutex // guards the fields below
	byKey map[laneKey]*lane
	swept time.Time     // when idle lanes last expired
	bytes int           // cost of pending proposals and of responses in out; <= limit, unless it is a single proposal
	freed chan struct{} // capacity 1: bytes has decreased

	closed bool // the stream has ended, although its reader may still be in propose
}

func newLanes(r *Router, forward bool, limit int) *lanes {
	return &lanes{router: r, forward: forward, limit: limit, out: newOutbox(), byKey: map[laneKey]*lane{}, freed: make(chan struct{}, 1)}
}

// propose submits a proposal, or relays it to the leader's node. It blocks while the lanes' budget is used up. An
// error ends the stream.
func (l *lanes) propose(ctx context.Context, edge uint64, p *rpc.Proposal) error {
	shard := l.router.cfg.Shards.Open(p.GetShard())
	key := laneKey{edge, p.GetShard()}
	count, cost, err := checkProposal(edge, p, shard)
	switch {
	case err == nil:
	case errors.Is(err, errLevel):
		// The edge may have learned the level from another node, and this replica is still catching up.
		l.refuse(key, p.GetGeneration(), protocol.Unavailable)
		return nil
	case l.forward: // this is the edge's own stream, so ending it affects no other edge
		return err
	default: // a relay also carries other edges' lanes, so reset only this lane
		l.router.log.Warn("proposal from another node refused", "error", err)
		l.refuse(key, p.GetGeneration(), protocol.BadCommand)
		return nil
	}

	if err := l.wait(ctx, cost); err != nil {
		return err
	}

	isLeader := shard != nil && shard.IsLeader()
	var via *relay
	if !isLeader && l.forward {
		via = l.router.relayTo(key.shard)
	}

	l.mu.Lock()
	ln := l.laneLocked(key)
	if l.closed || p.GetGeneration() <= ln.closedGeneration {
		// The edge sent this proposal before it learned of a reset. It sends the commands again in the next generation.
		l.mu.Unlock()
		return nil
	}
	if k := len(ln.pending); k > 0 && ln.pending[k-1].generation < p.GetGeneration() {
		l.closeGenerationLocked(ln, p.GetGeneration()-1) // the edge has started a new generation by itself
	}

	// Proposals must stay in order, so a lane cannot change its route while some are pending.
	noRoute := !isLeader && via == nil
	routeChanged := len(ln.pending) > 0 && ln.pending[len(ln.pending)-1].via != via
	if noRoute || routeChanged {
		l.resetLocked(key, ln, p.GetGeneration(), protocol.NoLeader, resetWait())
		l.mu.Unlock()
		return nil
	}

	pending := pendingProposal{generation: p.GetGeneration(), first: p.GetFirst(), count: count, cost: cost, via: via}
	if via != nil {
		pending.path = l.router.cfg.Traffic.Begin(via.address, key.shard)
	}
	ln.pending = append(ln.pending, pending)
	l.bytes += cost
	l.mu.Unlock()

	if via != nil {
		if !via.send(ctx, relayed{edge, p, count, cost}) {
			l.reset(key, p.GetGeneration(), protocol.NoLeader, resetWait())
		}
		return nil
	}

	if !p.GetShardTime() {
		removeDeadlines(p.GetCommands())
	}
	generation := p.GetGeneration()
	first := p.GetFirst()
	shares := l.router.sharesOf(edge, p)
	done := func(i int, effects any, err error) { l.applied(key, generation, first, count, shares, i, effects, err) }

	// On a nearly full disk, publishes lose their bodies and the shard rejects them, so that the lane's other commands keep
	// working. A shard below rpc.LevelDiskFull cannot do that, so the whole proposal fails.
	if shard.NearlyFull() {
		stripped, hasPublish := stripContent(p.GetCommands())
		if hasPublish && !shard.Allows(rpc.LevelDiskFull) {
			done(0, nil, replica.ErrDiskFull)
			return nil
		}
		p.Commands = stripped
	}

	wait := renewalWait(shard, edge, p)
	if shortage := shard.Shortage(); shortage != rpc.Shortage_SHORTAGE_NONE && shard.Allows(rpc.LevelMemory) {
		p.Commands = room.AppendShortage(p.GetCommands(), shortage)
	}

	if len(p.GetTraces()) > 0 {
		l.router.cfg.SubmitTraced(shard, edge, p, done)
		return nil
	}
	shard.SubmitDelayed(wait, room.AppendEdgeBatch(nil, edge, generation, first, p.GetCommands()), done)
	return nil
}

// renewalWait returns how long a proposal may be delayed, so that the lease renewals of many edges share one log entry.
// It is 0 unless the proposal only renews a lease, and always for the first command of a generation.
func renewalWait(shard *replica.Shard, edge uint64, p *rpc.Proposal) (wait time.Duration) {
	command, rest, _ := rpc.NextCommand(p.GetCommands())
	onlyRenews := p.GetFirst() != 1 && len(rest) == 0 && room.IsLease(command)
	if !onlyRenews {
		return 0
	}

	now, _ := shard.Time()
	shards.ViewRooms(shard, func(rooms *room.Shard) { wait = rooms.RenewalWait(edge, now) })
	return wait
}

// removeDeadlines removes deadlines that are given by a wall clock. That clock may have been wrong, and a publish
// must not be refused because of a wrong clock.
func removeDeadlines(commands []byte) {
	for command, rest, ok := rpc.NextCommand(commands); ok; command, rest, ok = rpc.NextCommand(rest) {
		rpc.SetDeadline(command, 0)
	}
}

// checkProposal returns the number of commands in a proposal, and their cost in bytes. If shard is nil, the leader
// checks their level.
func checkProposal(edge uint64, p *rpc.Proposal, shard *replica.Shard) (n, cost int, err error) {
	switch {
	case edge == 0 || p.GetGeneration() == 0 || p.GetFirst() == 0 || len(p.GetCommands()) == 0:
		return 0, 0, status.Error(codes.InvalidArgument, "a proposal needs an edge, a generation, a first ordinal and commands")
	case p.GetShard() == 0:
		return 0, 0, status.Error(codes.InvalidArgument, "shard 0 is control, and has no rooms")
	}

	rest := p.GetCommands()
	for ; len(rest) > 0; n++ {
		command, after, ok := rpc.NextCommand(rest)
		if !ok {
			return 0, 0, status.Error(codes.InvalidArgument, "the commands of a proposal are malformed")
		}
		rest = after
		if !room.Known(command) {
			return 0, 0, status.Error(codes.InvalidArgument, "this version does not support a command: upgrade the core nodes before the edges")
		}
		// Older replicas would stop at a command above the shard's level. At the highest level, no command needs checking.
		if shard != nil && !shard.Allows(rpc.Level) && !shard.Allows(room.LevelOf(command)) {
			return 0, 0, errLevel
		}
	}

	if n > maxProposalCommands {
		return 0, 0, status.Errorf(codes.InvalidArgument, "a proposal has %d commands; at most %d are allowed", n, maxProposalCommands)
	}
	return n, len(p.GetCommands()) + n*commandOverhead, nil
}

// wait blocks until cost fits into the budget. A single proposal always fits.
func (l *lanes) wait(ctx context.Context, cost int) error {
	for {
		l.mu.Lock()
		fits := l.bytes == 0 || l.bytes+cost <= l.limit
		l.mu.Unlock()
		if fits {
			return nil
		}
		l.router.metrics.pressure.Inc()
		select {
		case <-l.freed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// release returns the cost of responses that were sent.
func (l *lanes) release(cost int) {
	l.mu.Lock()
	l.bytes -= cost
	l.mu.Unlock()
	signal(l.freed)
}

// laneLocked returns a lane, which it creates if necessary. It also removes idle lanes from time to time.
func (l *lanes) laneLocked(key laneKey) *lane {
	ln := l.byKey[key]
	now := time.Now()
	// Normally only long-unused lanes are removed. At the limit, all lanes without pending proposals are.
	if full := ln == nil && len(l.byKey) >= maxLanes; full || now.Sub(l.swept) > idleLaneTTL {
		l.swept = now
		maps.DeleteFunc(l.byKey, func(k laneKey, old *lane) bool {
			return k != key && len(old.pending) == 0 && (full || now.Sub(old.lastUsed) > idleLaneTTL)
		})
	}

	if ln == nil {
		ln = &lane{}
		l.byKey[key] = ln
	}
	ln.lastUsed = now
	return ln
}

// applied is called by the shard's apply goroutine when an edge batch that was submitted on this node has been applied,
// or has failed.
func (l *lanes) applied(key laneKey, generation, first uint64, count int, shares []*rpc.RoomShare, batchIndex int, effects any, err error) {
	if err != nil {
		code := protocol.NoLeader
		wait := resetWait()
		switch {
		case errors.Is(err, replica.ErrDiskFull):
			code = protocol.DiskFull
			wait = fullWait
		case errors.Is(err, replica.ErrOverloaded):
			code = protocol.Overloaded
		case errors.Is(err, replica.ErrNotLeader):
			code = protocol.NotLeader
		}
		l.reset(key, generation, code, wait)
		return
	}

	entry := effects.(*room.Effects)
	batches := entry.EdgeBatches
	if batchIndex >= len(batches) {
		panic("lane: an entry's effects have fewer batches than the entry")
	}
	batch := &batches[batchIndex]
	if batch.Reset != protocol.OK || len(batch.Results) != count {
		l.reset(key, generation, batch.Reset, resetWait())
		return
	}
	l.respond(key, &rpc.ProposalResults{Shard: key.shard, Generation: generation, First: first, Results: batch.Results, TimeMs: entry.Time, Shares: shares})
}

// respond queues results for the stream if they are for the oldest pending proposal. Results may cover several
// proposals.
func (l *lanes) respond(key laneKey, r *rpc.ProposalResults) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ln := l.byKey[key]
	if ln == nil || len(ln.pending) == 0 || ln.pending[0].generation != r.GetGeneration() || ln.pending[0].first != r.GetFirst() {
		return // the results belong to a generation that was reset
	}

	// Match the results to the oldest pending proposals. Each command has one result, so they must cover whole proposals.
	unmatched := len(r.GetResults())
	cost := 0
	answered := 0
	for unmatched > 0 && answered < len(ln.pending) && ln.pending[answered].count <= unmatched {
		unmatched -= ln.pending[answered].count
		cost += ln.pending[answered].cost
		answered++
	}
	if unmatched != 0 {
		l.resetLocked(key, ln, r.GetGeneration(), protocol.Fenced, resetWait()) // the results do not match the proposals
		return
	}

	for _, proposal := range ln.pending[:answered] {
		proposal.path.Answered()
	}
	ln.pending = slices.Delete(ln.pending, 0, answered)
	l.out.put(response{edge: key.edge, results: r, cost: cost})
}

// reset ends a generation, once. The edge then sends all unanswered commands again in the next generation.
func (l *lanes) reset(key laneKey, generation uint64, code protocol.Code, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ln := l.byKey[key]; ln != nil && generation > ln.closedGeneration {
		l.resetLocked(key, ln, generation, code, wait)
	}
}

// refuse resets the lane of a proposal that was not submitted. The lane may not exist yet.
func (l *lanes) refuse(key laneKey, generation uint64, code protocol.Code) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ln := l.laneLocked(key); generation > ln.closedGeneration {
		l.resetLocked(key, ln, generation, code, resetWaitMax)
	}
}

func (l *lanes) resetLocked(key laneKey, ln *lane, generation uint64, code protocol.Code, wait time.Duration) {
	l.closeGenerationLocked(ln, generation)
	l.bytes += resetCost
	l.router.metrics.resets.WithLabelValues(code.Name()).Inc()
	l.out.put(response{edge: key.edge, cost: resetCost, reset: &rpc.LaneReset{
		Shard: key.shard, Generation: generation, Code: uint32(code), RetryAfterMs: uint64(wait.Milliseconds()),
	}})
}

// closeGenerationLocked drops the pending proposals of generations up to the given one.
func (l *lanes) closeGenerationLocked(ln *lane, generation uint64) {
	n := 0
	for n < len(ln.pending) && ln.pending[n].generation <= generation {
		proposal := ln.pending[n]
		proposal.path.Abandoned(proposal.via != nil && proposal.via.unreachable.Load())
		l.bytes -= proposal.cost
		n++
	}
	ln.pending = slices.Delete(ln.pending, 0, n)
	ln.closedGeneration = generation
	signal(l.freed)
}

// close gives up the pending proposals of a stream that has ended.
func (l *lanes) close() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.closed = true
	for _, ln := range l.byKey {
		l.closeGenerationLocked(ln, math.MaxUint64)
	}
}

// allShards makes resetVia look at the lanes of every shard.
const allShards = 0

// resetVia resets the lanes of a shard whose pending proposals went over a lost relay.
func (l *lanes) resetVia(lost func(via *relay) bool, shard uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, ln := range l.byKey {
		if n := len(ln.pending); n > 0 && (shard == allShards || key.shard == shard) && lost(ln.pending[n-1].via) {
			l.resetLocked(key, ln, ln.pending[n-1].generation, protocol.NoLeader, resetWait())
		}
	}
}

// resetWait is random, so that the edges do not all retry at the same moment after a leader is lost.
func resetWait() time.Duration {
	return resetWaitMin + rand.N(resetWaitMax-resetWaitMin)
}

// relayReset applies a reset that the leader's node has sent over a relay.
func (l *lanes) relayReset(key laneKey, r *rpc.LaneReset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ln := l.byKey[key]
	if ln == nil || len(ln.pending) == 0 || ln.pending[0].via == nil || ln.pending[0].generation > r.GetGeneration() {
		return // the reset is from an older stream
	}

	// A refusal is a response too.
	for i, proposal := range ln.pending {
		if proposal.generation <= r.GetGeneration() {
			proposal.path.Answered()
			ln.pending[i].path = nil
		}
	}
	l.resetLocked(key, ln, r.GetGeneration(), protocol.Code(r.GetCode()), time.Duration(r.GetRetryAfterMs())*time.Millisecond)
}
