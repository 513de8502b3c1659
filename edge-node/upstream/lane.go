package upstream

import (
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of a lane.
const (
	// maxLaneBytes bounds the unanswered commands of one lane, in bytes: about a second
	// of a very busy shard. Classes and rooms share it: see overload.Shares.
	maxLaneBytes = 8 << 20
	// maxLaneCommands bounds the number of unanswered commands of one lane.
	maxLaneCommands = 32 << 10
	// maxProposalBytes is the size of a full proposal: core writes log entries of 64 KiB.
	maxProposalBytes = 64 << 10
	// maxProposalCommands bounds how many results arrive together.
	maxProposalCommands = 1024
	// eagerProposals is how many proposals may be in flight before the next one waits for
	// more commands.
	eagerProposals = 2
	// fillTime is how long such a proposal waits for more commands.
	fillTime = time.Millisecond
	// opOverhead is the memory that an op needs besides its data, in bytes.
	opOverhead = 160
	// commandHead is the largest header of a command in a proposal, in bytes.
	commandHead = 5
)

// ErrLaneFull rejects a command whose room has used its share of the lane.
var ErrLaneFull = &protocol.Error{Code: protocol.Overloaded, Message: "too many messages are waiting for core; send more slowly", RetryAfter: 200}

type opKind uint8

const (
	opLease opKind = iota
	opPublish
	opPresence
	opRelease
	opModerate
	opReact
)

// An op is one command of a lane. It is kept until core has responded to it.
type op struct {
	kind          opKind
	class         overload.Class
	tried         bool // sent at least once, so its outcome may be unknown
	ownerNotified bool // the owner has been given a response; the op keeps its ordinal until core responds
	room          string
	user          string       // of a publish
	sender        uint64       // of a publish: the number of its Sender, if core is told it
	priority      rpc.Priority // of a publish
	deadline      time.Time    // deadline of a moderator's command; zero: none
	data          []byte       // encoded rpc.Command
	publish       Publish
	done          func(*rpc.Result) // called with the result of a moderator's command
}

// share returns whose share of the lane the op uses, and how many bytes of it. Small ops are rounded up, so that the
// limit in bytes also enforces maxLaneCommands. The edge's own commands count as 0, because they have other limits.
func (o *op) share() (from overload.Source, size int) {
	if o.kind != opPublish && o.kind != opModerate {
		return from, 0
	}
	return overload.Source{Class: o.class, Room: o.room}, max(len(o.data)+opOverhead, maxLaneBytes/maxLaneCommands)
}

// waitsFor reports whether a key from rpc.HoldKey or rpc.UserInRoom blocks the op.
func (o *op) waitsFor(key string) bool {
	if o.kind != opPublish || !strings.HasPrefix(key, o.room) {
		return false
	}

	// A publish is stopped by a block of its own priority or of a higher one.
	for p := o.publish.Overtakes; p <= rpc.PriorityReserved; p++ {
		if key == rpc.HoldKey(o.room, p) {
			return true
		}
	}
	return key == rpc.UserInRoom(o.room, o.user)
}

// blockKey returns the key under which core blocks the lane, after it has refused the publish temporarily with code.
func (o *op) blockKey(code protocol.Code) string {
	switch {
	case o.sender != 0:
		return rpc.SenderInRoom(o.room, o.sender)
	case code == protocol.SlowMode:
		return rpc.UserInRoom(o.room, o.user)
	}
	return rpc.HoldKey(o.room, o.publish.Overtakes)
}

// ownerWaits reports whether an owner still waits for the outcome.
func (o *op) ownerWaits() bool {
	return !o.ownerNotified && (o.kind == opPublish || o.kind == opModerate)
}

// due returns the op's deadline; zero: none.
func (o *op) due() time.Time {
	if o.kind == opPublish {
		return o.publish.Deadline
	}
	return o.deadline
}

// expired reports whether the deadline has passed.
func (o *op) expired(now time.Time) bool {
	due := o.due()
	return !due.IsZero() && now.After(due)
}

func (o *op) response(r *rpc.Result) response { return response{o.room, &o.publish, o.done, r} }

// A response is the result of a publish or, if done is set, of a moderator's command.
type response struct {
	room    string
	publish *Publish
	done    func(*rpc.Result)
	result  *rpc.Result
}

// A lane is the ordered stream of this edge's commands to one shard. It is pure code
// without I/O or locks: the Client passes commands, results and times in, and sends the
// proposals and responses that it returns.
//
// Commands are numbered from 1 within a generation. queue[0] has the ordinal base.
// queue[:sent] was sent in this generation; sent <= len(queue).
type lane struct {
	shard        uint32
	generation   uint64
	base         uint64
	queue        []*op
	sent         int
	shares       *overload.Shares // of queue
	inFlight     []uint64         // the last ordinal of each proposal in flight
	lastSend     time.Time        // when a proposal was last sent in this generation
	lastProgress time.Time        // the last response, or the first proposal after an idle time
	waitingSince time.Time        // like lastProgress, but a new generation does not renew it; zero: no response is awaited
	open         bool             // a generation has started on the current stream
	resumeAt     time.Time        // if not open: when the next generation may start
	stoppedAt    time.Time        // if not open: when the lane stopped
	time         shardTime
	lease        laneLease
	reactions    laneReactions
	throttles    throttles
	refusals     refusalLimits
	// blocked has the rooms in which core refuses this lane's publishes temporarily, with
	// the number of publishes whose refusal has not arrived yet. Further publishes to
	// such a room are refused here until all refusals have arrived, the owners have
	// received them, and the Release command is queued. The key is from op.blockKey, and says
	// whose publishes are blocked.
	blocked map[string]int
	// reconfigured marks the keys in blocked that are there because the room's settings have changed.
	// Such rooms accept publishes again in a moment.
	reconfigured map[string]bool
	// dropping is true while publishes have been given up and their owners have not been
	// notified yet. New publishes are refused until then.
	dropping bool
	givenUp  []response // responses for the commands that restart gave up; expire returns them
	// undelivered counts the responses that results and expire have returned, until their
	// owners have received them.
	undelivered int

	presenceBytes int  // bytes of the presence commands in queue, with their overhead
	morePresence  bool // further changes of members wait until there is space for them
}

func newLane(shard uint32, now time.Time) *lane {
	return &lane{shard: shard, stoppedAt: now, shares: &overload.Shares{Limit: maxLaneBytes}}
}

// offer appends a client's command, unless admit or push refuses it.
func (l *lane) offer(o *op, now time.Time) *protocol.Error {
	if err := l.admit(o, now); err != nil {
		return err
	}

	err := l.push(o)
	if err != nil {
		o.publish.Admission.refund()
	}
	return err
}

// admit refuses a publish that exceeds this edge's share of a full room, or its limit of probable refusals.
func (l *lane) admit(o *op, now time.Time) *protocol.Error {
	if err := l.throttles.admit(o, now); err != nil {
		// Offers are reported with proposals. An edge with a small share rarely has one, so it sends an empty command.
		if l.open && l.sent == len(l.queue) && l.throttles.reportOverdue(now) {
			l.add(&op{kind: opRelease, data: encodeRelease()})
		}
		return err
	}

	err := l.refusals.admit(&o.publish, now)
	if err != nil {
		o.publish.Admission.refund()
	}
	return err
}

// push appends a command. Commands of clients may be refused.
func (l *lane) push(o *op) *protocol.Error {
	blocked := l.blockedBy(o)
	switch {
	case !o.ownerWaits(): // the edge's own commands are always accepted
	case o.kind == opPublish && l.dropping:
		return unavailable()
	case slices.ContainsFunc(blocked, func(key string) bool { return l.reconfigured[key] }):
		return &protocol.Error{Code: protocol.SettingsChanged, Message: "the room's settings have just changed; send the message again", RetryAfter: 10}
	case len(blocked) > 0:
		return &protocol.Error{Code: protocol.RateLimited, Message: "the room refuses messages temporarily; send the message again", RetryAfter: 100}
	case !l.shares.TryAdd(o.share()):
		return ErrLaneFull
	}

	if sender := o.publish.Sender; sender != nil {
		sender.unanswered++
	}
	l.enqueue(o)
	return nil
}

// add appends a command, whatever the limits say.
func (l *lane) add(o *op) {
	l.shares.Add(o.share())
	l.enqueue(o)
}

func (l *lane) enqueue(o *op) {
	l.queue = append(l.queue, o)
	if o.kind == opPresence {
		l.presenceBytes += len(o.data) + opOverhead
	}
	if o.kind == opReact {
		l.reactions.queued++
	}
}

// restart starts the next generation: first the lease, then all unanswered commands, in
// order. Commands that were sent before and have expired are not sent again, nor are blocked ones.
func (l *lane) restart(lease []byte, now time.Time) {
	const noGrace = 0 // responses of the old generation will be ignored
	l.givenUp = append(l.givenUp, l.giveUp(now, noGrace)...)
	l.givenUp = append(l.givenUp, l.giveUpBlocked()...)

	kept := make([]*op, 1, len(l.queue)+1)
	kept[0] = &op{kind: opLease, data: lease}
	for _, o := range l.queue {
		if o.kind == opLease || o.ownerNotified { // the new lease replaces older ones
			l.drop(o)
			continue
		}
		kept = append(kept, o)
	}
	l.queue = kept

	l.generation++
	l.base = 1
	l.sent = 0
	l.inFlight = l.inFlight[:0]
	l.lastSend = time.Time{}
	l.lastProgress = now

	l.open = true
	l.resumeAt = time.Time{}
	l.stoppedAt = time.Time{}
}

// stop ends the generation, because the stream broke or core sent LaneReset.
func (l *lane) stop(resumeAt, now time.Time) {
	if l.open {
		l.open = false
		l.stoppedAt = now
	}
	l.resumeAt = resumeAt
}

// take returns the next proposal to send. If none is ready it returns nil, and the time
// at which to call again; zero: when something changes.
func (l *lane) take(now time.Time) (*rpc.Proposal, time.Time) {
	waiting := len(l.queue) - l.sent
	if !l.open || waiting == 0 {
		return nil, time.Time{}
	}

	// Take as many commands as fit, but at least one.
	size, n := 0, 0
	for _, o := range l.queue[l.sent:] {
		if n > 0 && size+len(o.data) > maxProposalBytes || n == maxProposalCommands {
			break
		}
		size += len(o.data)
		n++
	}

	// While core is busy with earlier proposals, a small one waits for more commands.
	full := n < waiting || size >= maxProposalBytes/2
	if due := l.lastSend.Add(fillTime); !full && len(l.inFlight) >= eagerProposals && now.Before(due) {
		return nil, due
	}

	p := &rpc.Proposal{
		Shard: l.shard, Generation: l.generation, First: l.base + uint64(l.sent),
		Commands: make([]byte, 0, size+n*commandHead), ShardTime: l.time.known(), Offers: l.throttles.takeOffers(now),
	}
	for i, o := range l.queue[l.sent : l.sent+n] {
		if o.publish.Trace != nil {
			p.Traces = append(p.Traces, o.traced(p.GetFirst()+uint64(i), now))
		}
		if o.kind == opLease {
			opensGeneration := p.GetFirst() == 1 && i == 0
			l.lease.sent(now, opensGeneration)
		}
		o.tried = true

		p.Commands = rpc.AppendCommand(p.Commands, o.data)
		if due := o.due(); !due.IsZero() {
			rpc.SetDeadline(p.Commands[len(p.Commands)-len(o.data):], l.time.at(due, now))
		}
	}

	if l.sent == 0 {
		l.lastProgress = now
	}
	if l.waitingSince.IsZero() {
		l.waitingSince = now
	}
	l.sent += n
	l.lastSend = now
	l.inFlight = append(l.inFlight, l.base+uint64(l.sent)-1)
	return p, time.Time{}
}

// results removes the answered commands from the queue, and returns the responses for their owners. laneWasUnknown is
// true if the result of a Lease says that the shard did not know this lane. Results of an older generation, or results
// that do not continue at l.base, are ignored: core sends them again or resets the lane.
func (l *lane) results(r *rpc.ProposalResults, now time.Time) (responses []response, laneWasUnknown bool) {
	l.time.observe(r, now)
	continuesLane := l.open && r.GetGeneration() == l.generation && r.GetFirst() == l.base
	if !continuesLane || len(r.GetResults()) > l.sent {
		return nil, false
	}

	n := len(r.GetResults())
	answered := l.queue[:n]
	l.base += uint64(n)
	l.sent -= n
	l.queue = l.queue[n:]

	l.lastProgress = now
	l.waitingSince = now
	if l.sent == 0 {
		l.waitingSince = time.Time{}
	}
	for len(l.inFlight) > 0 && l.inFlight[0] < l.base {
		l.inFlight = l.inFlight[1:]
	}

	l.throttles.setShares(r.GetShares())
	for i, res := range r.GetResults() {
		o := answered[i]
		answered[i] = nil
		l.shares.Remove(o.share())
		o.settled()

		switch o.kind {
		case opLease:
			laneWasUnknown = laneWasUnknown || res.GetSeq() == 1 // in the result of a lease, seq 1 means that the lane was unknown
			l.lease.confirmed(now)
		case opPresence:
			l.presenceBytes -= len(o.data) + opOverhead
		case opReact:
			l.reactions.queued--
		case opRelease:
		case opModerate:
			if !o.ownerNotified {
				responses = append(responses, o.response(res))
			}
		case opPublish:
			if !o.ownerNotified {
				responses = append(responses, o.response(res))
			}
			l.throttles.observe(o, res, now)
			l.onResponse(o, res, answered[i+1:])
		}
	}

	l.undelivered += len(responses)
	return responses, laneWasUnknown
}

// onResponse updates blocked after the result of a publish. rest has the ops whose results are
// in the same message, after this one.
func (l *lane) onResponse(o *op, res *rpc.Result, rest []*op) {
	code := protocol.Code(res.GetCode())
	wasBlocked := l.unblock(o)
	// OutOfOrder for a blocked publish is only the effect of the existing block, so it does not start another one.
	if !blocks(code) || wasBlocked && code == protocol.OutOfOrder {
		return
	}

	key := o.blockKey(code)
	if _, blocked := l.blocked[key]; blocked {
		return
	}

	if l.blocked == nil {
		l.blocked = make(map[string]int)
	}
	if l.reconfigured == nil {
		l.reconfigured = make(map[string]bool)
	}

	// Core will also refuse the publishes behind this one. The block lasts until all of them are answered.
	l.blocked[key] = countBlocked(o, key, rest, l.queue)
	if code == protocol.SettingsChanged {
		l.reconfigured[key] = true
	}
}

// countBlocked returns how many of the later commands core will refuse, because it has refused one and blocked key.
func countBlocked(refused *op, key string, later ...[]*op) (blocked int) {
	if refused.sender == 0 {
		for _, ops := range later {
			for _, o := range ops {
				if o.waitsFor(key) {
					blocked++
				}
			}
		}
		return blocked
	}

	// Thousands of senders may be refused at once, so the search ends with this sender's last publish. Most have none.
	unseen := refused.publish.Sender.unanswered
	for _, ops := range later {
		for _, o := range ops {
			if unseen == 0 {
				return blocked
			}
			if o.sender != refused.sender {
				continue
			}

			unseen--
			if o.room == refused.room {
				blocked++
			}
		}
	}
	return blocked
}

// blockedBy returns the keys of blocked that apply to a command.
func (l *lane) blockedBy(o *op) (keys []string) {
	if len(l.blocked) == 0 || o.kind != opPublish {
		return nil
	}

	// While one room is blocked, every publish comes here.
	for p := o.publish.Overtakes; p <= rpc.PriorityReserved; p++ {
		if _, blocked := l.blocked[rpc.HoldKey(o.room, p)]; blocked {
			keys = append(keys, rpc.HoldKey(o.room, p))
		}
	}
	if _, blocked := l.blocked[rpc.UserInRoom(o.room, o.user)]; blocked {
		keys = append(keys, rpc.UserInRoom(o.room, o.user))
	}
	if o.sender != 0 {
		if _, blocked := l.blocked[rpc.SenderInRoom(o.room, o.sender)]; blocked {
			keys = append(keys, rpc.SenderInRoom(o.room, o.sender))
		}
	}
	return keys
}

// responsesDelivered is called after the owners have received all responses so far.
func (l *lane) responsesDelivered() {
	l.dropping = len(l.givenUp) > 0
	l.undelivered = 0
	l.release()
}

// release lets the rooms whose refusals have all arrived accept publishes again: a Release
// command is queued for each. The owners must have received these refusals.
func (l *lane) release() {
	for room, awaitedRefusals := range l.blocked {
		if awaitedRefusals > 0 {
			continue
		}
		delete(l.blocked, room)
		delete(l.reconfigured, room)
		l.add(&op{kind: opRelease, room: room, data: encodeRelease(room)})
	}
}

// blocks reports whether core, after it has refused a publish with code c, also refuses
// the lane's later publishes to that room until they are released.
func blocks(c protocol.Code) bool { return c.Temporary() }

// expire responds to clients' commands whose deadline has passed. If the lane has been down
// for longer than bufferTimeout, it also responds to those that were never sent.
func (l *lane) expire(now time.Time, bufferTimeout time.Duration) []response {
	down := !l.open && now.Sub(l.stoppedAt) >= bufferTimeout
	grace := responseGrace
	if !l.open {
		grace = 0 // no response can arrive
	}

	responses := append(l.givenUp, l.giveUp(now, grace)...)
	l.givenUp = nil

	// Only commands that this generation has not sent can be removed. The others have ordinals.
	kept := l.queue[l.sent:l.sent]
	for _, o := range l.queue[l.sent:] {
		switch {
		case o.ownerNotified:
			l.drop(o)
			continue
		case !o.ownerWaits() || o.tried: // kept; giveUp handles those that an earlier generation has sent
		case o.expired(now):
			responses = append(responses, o.response(&rpc.Result{Code: uint32(protocol.Expired)}))
			l.drop(o)
			continue
		case down:
			responses = append(responses, o.response(&rpc.Result{Code: uint32(protocol.Unavailable), RetryAfterMs: 1000}))
			l.dropping = l.dropping || o.kind == opPublish
			l.drop(o)
			continue
		}
		kept = append(kept, o)
	}

	clear(l.queue[l.sent+len(kept):])
	l.queue = l.queue[:l.sent+len(kept)]
	l.undelivered += len(responses)
	return responses
}

// drop updates the counters for a command that is removed from the queue unsent.
func (l *lane) drop(o *op) {
	l.shares.Remove(o.share())
	l.unblock(o)
	o.settled()
}

// unblock updates blocked for a publish that core has responded to, or never will. It
// reports whether the publish was blocked.
func (l *lane) unblock(o *op) bool {
	keys := l.blockedBy(o)
	for _, key := range keys {
		l.blocked[key]--
	}
	return len(keys) > 0
}

// pending reports whether the lane has had no result for longer than limit, however
// often it was reset in that time.
func (l *lane) pending(now time.Time, limit time.Duration) bool {
	return !l.waitingSince.IsZero() && now.Sub(l.waitingSince) >= limit
}

// stuck reports whether a sent command has waited for longer than limit without any
// response from core.
func (l *lane) stuck(now time.Time, limit time.Duration) bool {
	return l.open && l.sent > 0 && now.Sub(l.lastProgress) >= limit
}
