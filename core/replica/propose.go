package replica

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A proposer packs batches into log entries (group commit). It proposes an entry when one of these is true:
//
//   - entryBytes are queued.
//   - The shard was idle, and no entry is in flight.
//   - The shard is busy, and half of a commit's duration has passed since the last responses were sent. So the next
//     publishes are included. It waits longer while other shards of the node are busy too.
//   - Other entries are in flight, and the previous one was proposed batchDelayFar ago, or batchDelayNear within a
//     region.
//
// While the pacer is on, a small entry also waits until paceEvery has passed since the previous one.
//
// Batches from SubmitDelayed do not count until their wait has ended.
//
// Its two goroutines run from start until wait returns.
type proposer struct {
	shard     *Shard
	createdAt time.Time

	mu             sync.Mutex // guards the fields below
	wake           sync.Cond  // queue, inFlight or closed changed
	queue          []commandBatch
	bytes          int // size of queue
	inFlight       int // entries that were proposed and have no outcome yet
	leading        bool
	closed         bool
	lastProposed   time.Time // when an entry was last proposed
	lastArrival    time.Time // when a batch was last queued
	pacer          pacer
	delayed        waiting
	busy           bool          // whether the last entry had busyBytes or more
	large          bool          // whether it had paceBytes or more
	lastOutcome    time.Time     // when the last entry had its outcome
	avgCommit      time.Duration // average duration of a commit, smoothed
	bestCommit     time.Duration // shortest duration of a commit; it slowly increases again
	othersInFlight float64       // entries that the node's other shards have in flight when one of this shard ends, smoothed
	notifyAt       time.Time     // when to notify the followers of the last commit; zero: not necessary
	timer          *time.Timer   // wakes propose when a wait ends
	timerAt        time.Time     // when timer fires; zero: it does not run

	flight chan proposal // in order; capacity maxInFlight
	done   sync.WaitGroup
}

type commandBatch struct {
	bytes  []byte
	done   Done
	traced *Traced       // nil: the batch has no traced messages
	wait   time.Duration // see SubmitDelayed
}

type proposal struct {
	future  raft.ApplyFuture
	batches []commandBatch
	began   time.Time
}

func newProposer(s *Shard) *proposer {
	p := &proposer{shard: s, createdAt: time.Now(), flight: make(chan proposal, maxInFlight)}
	p.wake.L = &p.mu
	p.timer = time.AfterFunc(time.Hour, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.timerAt = time.Time{}
		p.wake.Broadcast()
	})
	p.timer.Stop()
	return p
}

// start begins to propose. Raft must be running.
func (p *proposer) start() {
	p.done.Go(p.propose)
	p.done.Go(p.finish)
}

// Done receives the outcome of a batch: the effects of its entry, as the shard's machine has returned them, and the
// batch's position i in the entry.
type Done func(i int, effects any, err error)

// Submit puts a batch into the leader's next log entry. It does not block. The caller must not change the batch
// until done is called.
//
// done is called exactly once. After the entry was applied on this node, it gets the batch's position in the entry
// and the entry's effects. These calls are in the order of Submit, from one goroutine per shard. Otherwise done gets
// an error. ErrUnknown means that the entry may or may not be committed. Every other error means that nothing was
// proposed; then done may be called before Submit returns, so the caller must not hold a lock that done needs. done
// must not block.
func (s *Shard) Submit(bytes []byte, done Done) {
	s.SubmitTraced(nil, bytes, done)
}

func (s *Shard) refuse(err error, done Done) {
	s.metrics.refused.WithLabelValues(reason(err)).Inc()
	done(0, nil, err)
}

func reason(err error) string {
	switch {
	case errors.Is(err, ErrNotLeader):
		return "not_leader"
	case errors.Is(err, ErrUnknown):
		return "unknown"
	case errors.Is(err, ErrOverloaded):
		return "overloaded"
	case errors.Is(err, ErrTooLarge):
		return "too_large"
	case errors.Is(err, ErrDiskFull):
		return "disk_full"
	}
	return "closed"
}

func (p *proposer) submit(batch commandBatch) error {
	if len(batch.bytes) > MaxCommandBatch {
		return ErrTooLarge
	}
	if p.shard.node.disk.stopped.Load() {
		return ErrDiskFull
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
		return ErrClosed
	case !p.leading:
		return ErrNotLeader
	case p.bytes+len(batch.bytes) > maxPending:
		return ErrOverloaded
	}

	p.enqueue(batch)
	return nil
}

// enqueue adds a batch to the queue. mu is held.
func (p *proposer) enqueue(batch commandBatch) {
	if batch.wait > 0 {
		p.delay(batch.wait)
	} else if p.inFlight > 0 {
		p.pacer.overlap()
	}

	p.queue = append(p.queue, batch)
	p.lastArrival = time.Now()
	p.grow(len(batch.bytes))
	p.wakeIfReady()
}

func (p *proposer) grow(n int) {
	p.bytes += n
	p.shard.metrics.pending.Set(float64(p.bytes))
}

// due returns how long to wait before the next entry is proposed; 0: propose it now. Call it only while batches are
// queued and inFlight is below its limit.
func (p *proposer) due() time.Duration {
	switch {
	case p.bytes >= entryBytes:
		return 0
	case p.inFlight > 0 && p.bestCommit < farCommit:
		return max(0, batchDelayNear-time.Since(p.lastProposed))
	case p.inFlight > 0:
		return max(0, batchDelayFar-time.Since(p.lastProposed))
	}

	var wait time.Duration
	if p.paced() {
		wait = max(wait, paceEvery-time.Since(p.lastProposed))
	}
	if p.busy {
		gatherFor := min(max(p.avgCommit/2, gatherMin), gatherMax) + p.contention()
		wait = max(wait, gatherFor-time.Since(p.lastOutcome))
	}
	return wait
}

// contention returns how much longer a busy shard waits because other shards of this node are busy too. They share the
// CPUs and the disk, so fewer and fuller entries make all of them faster. Between regions, entries in flight wait
// for the network instead.
func (p *proposer) contention() time.Duration {
	if p.bestCommit >= farCommit {
		return 0
	}
	return min(time.Duration(p.othersInFlight*float64(p.avgCommit)), contentionMax)
}

// countOthers updates othersInFlight when an entry ends. n is the number of entries that other shards have in flight, and
// began is when the entry was proposed. It must be called before recordCommit, which overwrites lastOutcome.
func (p *proposer) countOthers(n int, began time.Time) {
	if began.Sub(p.lastOutcome) > contentionLasts {
		p.othersInFlight = 0
	}
	p.othersInFlight += (float64(n) - p.othersInFlight) / 8 // a moving average
}

// paced reports whether the next entry waits for the pacer.
func (p *proposer) paced() bool {
	return p.pacer.on() && p.inFlight == 0 && p.bytes < paceBytes && !p.large
}

// recordCommit updates the durations of a commit.
func (p *proposer) recordCommit(took time.Duration) {
	p.lastOutcome = time.Now()
	p.avgCommit += (took - p.avgCommit) / 8 // a moving average

	// bestCommit grows slowly, so that it follows when the voters move further away.
	p.bestCommit += p.bestCommit / 256
	if took < p.bestCommit || p.bestCommit == 0 {
		p.bestCommit = took
	}
}

// far reports whether commits take as long as they do between regions.
func (p *proposer) far() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.bestCommit >= farCommit
}

// ready reports whether an entry should be proposed now.
func (p *proposer) ready() bool {
	return p.urgent() && p.inFlight < maxInFlight && p.due() == 0
}

// quiet reports whether no batch needs an entry, and no entry is in flight.
func (p *proposer) quiet() bool {
	return p.inFlight == 0 && !p.urgent() && p.leading && !p.closed
}

// notifyDue reports whether the followers should be notified now.
func (p *proposer) notifyDue() bool {
	return !p.notifyAt.IsZero() && p.quiet() && !time.Now().Before(p.notifyAt)
}

// wakeIfReady wakes propose if there is something to do now. Otherwise it sets the timer for the time when there will
// be.
func (p *proposer) wakeIfReady() (ready bool) {
	switch {
	case p.ready(), p.notifyDue():
		p.wake.Broadcast()
		return true
	case !p.notifyAt.IsZero() && p.quiet():
		p.wakeAt(p.notifyAt)
	case p.urgent() && p.paced() && !p.closed:
		p.wakeAt(time.Now().Add(p.due() + paceSlack))
	case p.urgent() && p.inFlight < maxInFlight && !p.closed:
		p.wakeAt(time.Now().Add(p.due()))
	}
	return false
}

// wakeAt wakes propose at t, or earlier.
func (p *proposer) wakeAt(t time.Time) {
	if p.timerAt.IsZero() || t.Before(p.timerAt) {
		p.timerAt = t
		p.timer.Reset(time.Until(t))
	}
}

// lead opens the queue. first, which may be empty, is proposed before everything else.
func (p *proposer) lead(first []commandBatch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}

	p.leading = true
	p.queue = append(first, p.queue...)
	for _, s := range first {
		p.grow(len(s.bytes))
	}
	p.wake.Broadcast()
}

// follow closes the queue. Batches that were not proposed yet fail with why.
func (p *proposer) follow(why error) {
	p.mu.Lock()
	p.leading = false
	queue := p.queue
	p.queue = nil
	p.delayed.end()
	p.grow(-p.bytes)
	p.mu.Unlock()

	for _, batch := range queue {
		p.shard.refuse(why, batch.done)
	}
}

// stop closes the proposer. Both goroutines end when all entries in flight have their outcome.
func (p *proposer) stop(why error) {
	p.mu.Lock()
	p.closed = true
	p.timer.Stop()
	p.wake.Broadcast()
	p.mu.Unlock()
	p.follow(why)
}

func (p *proposer) wait() { p.done.Wait() }

// next waits until an entry is due, and returns its batches. If it returns no batches and true, the followers must be
// notified of the last commit instead. It returns false when the proposer is closed.
func (p *proposer) next() ([]commandBatch, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for !p.ready() {
		if p.closed {
			return nil, false
		}
		if p.notifyDue() {
			p.notifyAt = time.Time{}
			return nil, true
		}
		if !p.wakeIfReady() { // the time may have come since ready was called
			p.wake.Wait()
		}
	}

	p.notifyAt = time.Time{} // this entry carries the commit index to the followers
	if p.timer.Stop() {
		p.timerAt = time.Time{}
	}

	// Take batches until the entry is full. The last one may exceed entryBytes.
	count, size := 0, 0
	for count < len(p.queue) && size < entryBytes {
		size += len(p.queue[count].bytes)
		count++
	}
	batches := p.queue[:count:count]
	p.queue = p.queue[count:]
	p.delayed.end()
	p.grow(-size)

	p.inFlight++
	p.shard.node.inFlight.Add(1)
	p.lastProposed = time.Now()
	p.busy = size >= busyBytes
	p.large = size >= paceBytes
	p.pacer.proposed(count, p.lastProposed.Sub(p.lastArrival))
	return batches, true
}

// propose is the goroutine that proposes entries.
func (p *proposer) propose() {
	defer close(p.flight)
	s := p.shard
	var body []byte
	for {
		batches, ok := p.next()
		if !ok {
			return
		}
		if len(batches) == 0 {
			s.notifyCommit()
			continue
		}

		// An entry has two times: the leader's wall-clock time, which people see, and the shard's own time (now), which the
		// machine runs on.
		body = body[:0]
		if s.codec.AppendWallTime != nil && s.Allows(rpc.LevelDay) {
			body = s.codec.AppendWallTime(body, s.clock.clock.Wall().UnixMilli())
		}
		for _, batch := range batches {
			body = append(body, batch.bytes...)
		}
		payload := s.codec.Frame(make([]byte, 0, len(body)+64), s.clock.now(), body)

		s.metrics.entries.Inc()
		s.metrics.batches.Add(float64(len(batches)))
		s.metrics.bytes.Add(float64(len(payload)))

		began := time.Now()
		future := s.raft.Apply(payload, 0)
		plantEarlyAck(&future, payload) // does nothing in a normal build: see planted.go
		p.flight <- proposal{future: future, batches: batches, began: began}
	}
}

// finish is the goroutine that calls done for the batches of finished entries.
func (p *proposer) finish() {
	s := p.shard
	for entry := range p.flight {
		err := outcome(entry.future)
		s.transferSeen(err)

		took := time.Since(entry.began)
		traceID := entry.trace()
		if err == nil {
			trace.Observe(s.metrics.commit, took.Seconds(), traceID)
		}

		hasPeers := s.hasPeers()
		p.mu.Lock()
		p.inFlight--
		nodeInFlight := int(s.node.inFlight.Add(-1))
		p.countOthers(nodeInFlight-p.inFlight, entry.began)
		if err == nil { // an immediate error says nothing about the distance to the other nodes
			p.recordCommit(took)
		}

		// No further entry will tell the followers of this commit, so schedule a notification. If another entry is
		// likely to come soon, wait for it first.
		if err == nil && hasPeers && p.quiet() {
			p.notifyAt = time.Now()
			if p.paced() {
				p.notifyAt = p.lastProposed.Add(paceEvery + paceSlack)
			} else if p.busy {
				p.notifyAt = p.notifyAt.Add(quietFor + p.contention())
			}
		}
		p.wakeIfReady()
		p.mu.Unlock()

		var effects any
		if err == nil {
			effects = entry.future.Response()
		}
		for i, batch := range entry.batches {
			if err != nil {
				s.metrics.refused.WithLabelValues(reason(err)).Inc()
			}
			batch.done(i, effects, err)
		}
	}
}

// errTransferring is returned while Raft transfers the leadership: it accepts no entries then.
var errTransferring = errors.Join(ErrNotLeader, raft.ErrLeadershipTransferInProgress)

// outcome waits for an entry's outcome, and maps Raft's error.
func outcome(f raft.ApplyFuture) error {
	err := f.Error()
	switch {
	case err == nil:
		if _, applyFailed := f.Response().(failed); applyFailed {
			return ErrUnknown // committed, but this replica could not apply it
		}
		return nil
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return errTransferring
	case errors.Is(err, raft.ErrNotLeader):
		return ErrNotLeader
	}
	return errors.Join(ErrUnknown, err)
}
