package lane

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A relay carries the proposals of all edges of this node, for all shards, to one other node. It connects when the
// first proposal is queued. If its stream breaks, the outcome of the pending proposals is unknown, so their lanes are
// reset.
type relay struct {
	// Set when made, never changed.
	router  *Router
	address string
	wake    chan struct{} // capacity 1: queue is not empty
	freed   chan struct{} // capacity 1: queuedBytes has decreased

	unreachable atomic.Bool // the last attempt to open a stream has failed

	mu          sync.Mutex // guards the fields below
	queue       []relayed
	queuedBytes int       // bytes in queue; <= maxRelayBytes, unless it is a single proposal
	downUntil   time.Time // do not connect before this time
}

// relayed is an edge's proposal in the queue of a relay.
type relayed struct {
	edge     uint64
	proposal *rpc.Proposal
	commands int
	bytes    int // cost in bytes
}

// relayTo returns the relay to a shard's leader. It is nil if there is no leader, or if this node is the leader.
func (r *Router) relayTo(shard uint32) *relay {
	id, address, ok := r.cfg.Shards.Leader(shard)
	if !ok || id == r.cfg.Node || address == "" {
		return nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.relays[address]
	if l == nil {
		if r.ctx.Err() != nil {
			return nil
		}
		l = &relay{router: r, address: address, wake: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
		r.relays[address] = l
		r.wg.Go(func() { l.run(r.ctx) })
	}
	return l
}

// send queues a proposal. It blocks while the queue is full, and returns false if the relay is down. The relay owns
// the proposal from now on.
func (l *relay) send(ctx context.Context, r relayed) bool {
	for {
		l.mu.Lock()
		if time.Now().Before(l.downUntil) {
			l.mu.Unlock()
			return false
		}
		if l.queuedBytes == 0 || l.queuedBytes+r.bytes <= maxRelayBytes {
			break
		}
		l.mu.Unlock()

		select {
		case <-l.freed:
		case <-ctx.Done():
			return false
		}
	}

	// The loop has left l.mu locked.
	l.queuedBytes += r.bytes
	if !l.mergeLocked(r) {
		l.queue = append(l.queue, r)
	}
	l.mu.Unlock()
	signal(l.wake)
	return true
}

// mergeLocked appends a proposal to the last queued one, if it continues that one.
func (l *relay) mergeLocked(r relayed) bool {
	if len(l.queue) == 0 {
		return false
	}

	last := &l.queue[len(l.queue)-1]
	next := r.proposal
	previous := last.proposal
	sameLane := last.edge == r.edge && previous.GetShard() == next.GetShard() && previous.GetGeneration() == next.GetGeneration()
	sameClock := previous.GetShardTime() == next.GetShardTime()
	consecutive := previous.GetFirst()+uint64(last.commands) == next.GetFirst()
	fits := last.bytes+r.bytes <= maxMergedBytes && last.commands+r.commands <= maxProposalCommands
	if !sameLane || !sameClock || !consecutive || !fits {
		return false
	}

	previous.Commands = append(previous.Commands, next.GetCommands()...)
	previous.Traces = append(previous.Traces, next.GetTraces()...)
	previous.Offers = append(previous.Offers, next.GetOffers()...)
	last.commands += r.commands
	last.bytes += r.bytes
	return true
}

// run opens a stream whenever there are proposals, until ctx ends.
func (l *relay) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		}

		wasUnreachable := l.unreachable.Load()
		err := l.stream(ctx)
		if ctx.Err() != nil {
			return
		}

		// Repeated failures to connect are reported only once.
		if !wasUnreachable || !l.unreachable.Load() {
			l.router.log.Warn("relay to another node ended", "node", l.address, "error", err)
			l.router.metrics.relayBreaks.Inc()
		}

		// The edges send their unanswered commands again after the reset, so the queue is dropped.
		l.mu.Lock()
		l.queue = nil
		l.queuedBytes = 0
		l.downUntil = time.Now().Add(resetWaitMin)
		l.mu.Unlock()
		signal(l.freed)
		l.router.eachEdge(func(e *Edge) { e.lanes.resetVia(func(via *relay) bool { return via == l }, allShards) })
	}
}

// stream runs one stream until it breaks.
func (l *relay) stream(ctx context.Context) error {
	conn, err := l.router.cfg.Conn(l.address)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := rpc.NewPeerClient(conn).Relay(ctx)
	l.unreachable.Store(err != nil)
	if err != nil {
		return err
	}

	broken := make(chan error, 1)
	go func() { broken <- l.receive(stream.Recv) }()

	var batch []relayed
	for {
		l.mu.Lock()
		batch, l.queue = l.queue, batch[:0]
		l.mu.Unlock()

		for i := range batch {
			r := batch[i]
			batch[i] = relayed{} // the slice is reused, and must not keep the proposal in memory
			if err := stream.Send(&rpc.RelayRequest{Edge: r.edge, Proposal: r.proposal}); err != nil {
				return <-broken // Recv returns the reason
			}
			l.mu.Lock()
			l.queuedBytes -= r.bytes
			l.mu.Unlock()
			signal(l.freed)
		}
		if len(batch) > 0 {
			continue
		}

		select {
		case err := <-broken:
			return err
		case <-ctx.Done():
			cancel()
			return <-broken
		case <-l.wake:
		}
	}
}

// receive handles responses until the stream ends.
func (l *relay) receive(recv func() (*rpc.RelayResponse, error)) error {
	for {
		m, err := recv()
		if err != nil {
			return err
		}
		e := l.router.edge(m.GetEdge())
		if e == nil {
			continue // the edge has detached
		}
		switch f := m.GetFrame().(type) {
		case *rpc.RelayResponse_Results:
			e.lanes.respond(laneKey{m.GetEdge(), f.Results.GetShard()}, f.Results)
		case *rpc.RelayResponse_Reset_:
			e.lanes.relayReset(laneKey{m.GetEdge(), f.Reset_.GetShard()}, f.Reset_)
		}
	}
}

// ServeRelay serves the relay of another node, on the leader's side.
func (r *Router) ServeRelay(stream rpc.Peer_RelayServer) error {
	const forward = false // a proposal is relayed only once
	l := newLanes(r, forward, maxRelayBytes)
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()

	broken := make(chan error, 1)
	r.wg.Go(func() {
		for {
			m, err := stream.Recv()
			if err == nil {
				err = l.propose(ctx, m.GetEdge(), m.GetProposal())
			}
			if err != nil {
				broken <- err
				return
			}
		}
	})

	var batch []response
	for {
		select {
		case <-l.out.wake:
		case err := <-broken:
			return call.StreamStatus(err)
		case <-r.ctx.Done():
			return call.ErrClosing
		}

		batch = l.out.take(batch)
		cost := 0
		for _, queued := range batch {
			m := &rpc.RelayResponse{Edge: queued.edge}
			if queued.results != nil {
				m.Frame = &rpc.RelayResponse_Results{Results: queued.results}
			} else {
				m.Frame = &rpc.RelayResponse_Reset_{Reset_: queued.reset}
			}
			if err := stream.Send(m); err != nil {
				return err
			}
			cost += queued.cost
		}
		l.release(cost)
	}
}
