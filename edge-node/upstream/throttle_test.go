package upstream

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/demand"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A fullRoom simulates the lanes of several edges and one room's leader, in steps of a millisecond.
type fullRoom struct {
	policy *rpc.Policy
	edges  []*simulatedEdge
	random *rand.Rand
	// jitter returns what a client adds to a wait. With nil, clients never retry.
	jitter func(wait time.Duration) time.Duration

	now     time.Time
	events  map[time.Time][]func()
	demand  demand.Table
	tokens  float64
	senders uint64

	attempts, refusedByCore int
	longestWait             time.Duration
}

type simulatedEdge struct {
	*lane
	distance time.Duration // one way
	stored   int
}

// A chatLine is one message of a viewer, and the owner of its attempts.
type chatLine struct {
	room     *fullRoom
	edge     *simulatedEdge
	sender   Sender
	deadline time.Time
}

// sdkTimeout is how long the SDKs try to publish a message.
const sdkTimeout = 30 * time.Second

func newFullRoom(t *testing.T, rate uint32, distances ...time.Duration) *fullRoom {
	t.Helper()
	r := &fullRoom{
		policy: &rpc.Policy{PublishRate: rate, PublishBurst: rate}, random: rand.New(rand.NewPCG(1, 2)),
		now: t0, events: map[time.Time][]func(){}, tokens: float64(rate),
	}
	for _, distance := range distances {
		r.edges = append(r.edges, &simulatedEdge{lane: opened(t), distance: distance})
	}
	return r
}

func (r *fullRoom) after(wait time.Duration, event func()) {
	at := r.now.Add(wait).Truncate(time.Millisecond).Add(time.Millisecond)
	r.events[at] = append(r.events[at], event)
}

// write lets viewers of an edge write one line each, at random times within a period.
func (r *fullRoom) write(edge *simulatedEdge, lines int, period time.Duration) {
	for range lines {
		wait := time.Duration(r.random.Int64N(int64(period)))
		line := &chatLine{room: r, edge: edge, deadline: r.now.Add(wait + sdkTimeout)}
		r.senders++
		line.sender.number = r.senders
		r.after(wait, line.send)
	}
}

// writeEverywhere is write for lines that are divided evenly among the edges.
func (r *fullRoom) writeEverywhere(lines int, period time.Duration) {
	for _, edge := range r.edges {
		r.write(edge, lines/len(r.edges), period)
	}
}

func (r *fullRoom) run(period time.Duration) {
	for end := r.now.Add(period); r.now.Before(end); {
		r.now = r.now.Add(time.Millisecond)
		r.tokens = min(r.tokens+float64(r.policy.GetPublishRate())/1000, float64(r.policy.GetPublishBurst()))
		for _, event := range r.events[r.now] {
			event()
		}
		delete(r.events, r.now)

		for i, edge := range r.edges {
			sentBefore := edge.sent
			if p, _ := edge.take(r.now); p != nil {
				ops := slices.Clone(edge.queue[sentBefore:edge.sent])
				r.after(edge.distance, func() { r.apply(uint64(i+1), edge, p, ops) })
			}
		}
	}
}

// apply does what the leader does with a proposal.
func (r *fullRoom) apply(incarnation uint64, edge *simulatedEdge, p *rpc.Proposal, ops []*op) {
	results := &rpc.ProposalResults{Generation: p.GetGeneration(), First: p.GetFirst(), Shares: r.demand.Report(incarnation, p.GetOffers(), r.now)}
	for _, o := range ops {
		res := &rpc.Result{}
		switch {
		case o.kind != opPublish:
		case r.tokens >= 1:
			r.tokens--
			edge.stored++
		default:
			r.refusedByCore++
			res = &rpc.Result{Code: uint32(protocol.RateLimited), RetryAfterMs: 1}
		}
		results.Results = append(results.Results, res)
	}

	r.after(edge.distance, func() {
		responses, _ := edge.results(results, r.now)
		deliver(responses)
		edge.responsesDelivered()
	})
}

func (r *fullRoom) stored() (total int) {
	for _, edge := range r.edges {
		total += edge.stored
	}
	return total
}

func (l *chatLine) send() {
	r := l.room
	if r.now.After(l.deadline) {
		return
	}

	r.attempts++
	publish := Publish{Room: "live", Owner: l, Deadline: l.deadline, Sender: &l.sender, Policy: r.policy}
	if err := l.edge.offer(&op{kind: opPublish, room: "live", sender: l.sender.number, data: []byte("line"), publish: publish}, r.now); err != nil {
		l.retry(err.RetryAfter)
	}
}

func (l *chatLine) retry(waitMS int64) {
	r := l.room
	wait := time.Duration(waitMS) * time.Millisecond
	r.longestWait = max(r.longestWait, wait)
	if r.jitter != nil {
		r.after(wait+time.Duration(r.random.Int64N(int64(r.jitter(wait)))), l.send)
	}
}

func (l *chatLine) OnResult(_ *Publish, res *rpc.Result) {
	if res.GetCode() != 0 {
		l.retry(int64(res.GetRetryAfterMs()))
	}
}

func (*chatLine) Flush() {}

// nearAndFar returns the distances of n edges, of which every second one is far from the leader.
func nearAndFar(n int) (distances []time.Duration) {
	for i := range n {
		distances = append(distances, time.Duration(i%2)*150*time.Millisecond)
	}
	return distances
}

func TestFullRoomIsFairToDistantEdges(t *testing.T) {
	const seconds = 20
	for name, c := range map[string]struct {
		edges, excess int
		rate          uint32
	}{
		"two edges":           {2, 4, 50},
		"twelve times":        {2, 12, 50},
		"fifty edges":         {50, 4, 500},
		"fifty edges, a drip": {50, 4, 50},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFullRoom(t, c.rate, nearAndFar(c.edges)...)
			r.writeEverywhere(seconds*c.excess*int(c.rate), seconds*time.Second)

			r.run(seconds * time.Second)

			var near, far float64
			for _, edge := range r.edges {
				if edge.distance == 0 {
					near += float64(edge.stored)
				} else {
					far += float64(edge.stored)
				}
			}
			t.Logf("near %v, far %v, refused by core %d of %d", near, far, r.refusedByCore, r.attempts)
			if max(near, far) > 1.2*min(near, far) {
				t.Errorf("near edges stored %v messages and far ones %v, want about the same", near, far)
			}
			if want := seconds * int(c.rate); r.stored() < want*95/100 {
				t.Errorf("%d messages were stored, want about %d", r.stored(), want)
			}
			if excess := r.attempts - r.stored(); r.refusedByCore > excess/5 {
				t.Errorf("%d of %d refusals passed through the log, want less than a fifth", r.refusedByCore, excess)
			}
		})
	}
}

func TestFullRoomSharesFollowTheOffers(t *testing.T) {
	r := newFullRoom(t, 100, 0, 0)
	r.write(r.edges[0], 6000, 20*time.Second)
	r.write(r.edges[1], 2000, 20*time.Second)

	r.run(20 * time.Second)

	if ratio := float64(r.edges[0].stored) / float64(r.edges[1].stored); ratio < 2.5 || ratio > 3.5 {
		t.Errorf("the edges stored %d and %d messages, want 3 to 1", r.edges[0].stored, r.edges[1].stored)
	}
}

func TestGoalNeedsFewRetries(t *testing.T) {
	jitters := map[string]func(time.Duration) time.Duration{
		"as in the protocol": func(wait time.Duration) time.Duration { return min(wait, 500*time.Millisecond) },
		"half of the wait":   func(wait time.Duration) time.Duration { return wait / 2 }, // the Go SDK of 0.4.0
	}
	goals := map[string]struct {
		edges, lines int
		rate         uint32
	}{
		"one edge":              {1, 150, 10},
		"nearly too many":       {1, 250, 10},
		"far too many":          {2, 3000, 10},
		"fifty edges":           {50, 7500, 500},
		"fifty edges, too many": {50, 5000, 50},
	}

	for jitterName, jitter := range jitters {
		for name, c := range goals {
			t.Run(name+", jitter "+jitterName, func(t *testing.T) {
				r := newFullRoom(t, c.rate, nearAndFar(c.edges)...)
				r.jitter = jitter
				r.writeEverywhere(c.lines, time.Second)

				r.run(sdkTimeout + 2*time.Second)

				// The room takes its burst, and its rate until the lines time out.
				want := min(c.lines, int(c.rate)*int(1+sdkTimeout.Seconds()))
				t.Logf("%d of %d stored, %.1f attempts for each line, %d refused by core", r.stored(), want, float64(r.attempts)/float64(c.lines), r.refusedByCore)
				if r.stored() < want*97/100 {
					t.Errorf("%d lines were stored, want about %d", r.stored(), want)
				}
				if r.attempts > 4*c.lines {
					t.Errorf("%d lines took %d attempts, want at most 4 each", c.lines, r.attempts)
				}
			})
		}
	}
}

func TestImpatientSenderKeepsItsRetrySlot(t *testing.T) {
	r := newFullRoom(t, 10, 0)
	line := &chatLine{room: r, edge: r.edges[0], deadline: t0.Add(time.Minute), sender: Sender{number: 1}}
	for i := range 5000 {
		r.after(time.Duration(i)*time.Millisecond, line.send)
	}

	r.run(5 * time.Second)

	if r.longestWait > time.Second {
		t.Errorf("one sender has raised the wait to %v", r.longestWait)
	}
}

func TestThrottleEndsWithTheExcess(t *testing.T) {
	r := newFullRoom(t, 50, 0, 0)
	r.writeEverywhere(400, time.Second)
	r.run(20 * time.Second)
	storedBefore := r.stored()

	// One edge can use the room's whole burst again.
	r.write(r.edges[0], 50, time.Millisecond)
	r.run(time.Second)

	if got := r.stored() - storedBefore; got != 50 {
		t.Errorf("%d messages of the burst were stored, want 50", got)
	}
	if left := len(r.edges[0].throttles.byKey); left != 0 {
		t.Errorf("%d throttles are left", left)
	}
}

func TestRefusalBlocksOnlyItsSender(t *testing.T) {
	l := opened(t)
	ann := &Sender{number: 1}
	bob := &Sender{number: 2}
	send := func(sender *Sender, room, key string) *protocol.Error {
		return l.push(&op{kind: opPublish, room: room, sender: sender.number, data: []byte(key), publish: Publish{Owner: named(key), Sender: sender}})
	}
	for _, p := range []struct {
		sender    *Sender
		room, key string
	}{{ann, "r", "a1"}, {bob, "r", "b1"}, {ann, "other", "a2"}, {ann, "r", "a3"}} {
		if err := send(p.sender, p.room, p.key); err != nil {
			t.Fatal(err)
		}
	}
	want(t, sends(l, t0), "1/1: lease a1 b1 a2 a3")

	responses(l, 1, protocol.OK, protocol.RateLimited, protocol.OK, protocol.OK)
	l.responsesDelivered()
	if err := send(ann, "r", "a4"); err == nil {
		t.Error("a message may overtake its sender's refused one")
	}
	if err := send(bob, "r", "b2"); err != nil {
		t.Errorf("another sender is blocked: %v", err)
	}

	// The sender is released with the answer to its last message to that room.
	responses(l, 5, protocol.OutOfOrder)
	l.responsesDelivered()
	if err := send(ann, "r", "a1"); err != nil {
		t.Errorf("the retry is refused: %v", err)
	}
	want(t, sends(l, t0), "1/6: b2 release a1")
}
