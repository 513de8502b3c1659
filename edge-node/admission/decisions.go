package admission

import (
	"context"
	"hash/maphash"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

// The back end is asked on every connect and every join. Other commands are far more frequent, so they
// reuse its latest decision for a while.
const (
	// admittedFor is how long a user who has lost access may go on writing and reading history.
	admittedFor = time.Minute
	// refusedFor is short, because the user may buy a ticket at any time. It is also how long
	// a user counts as admitted because the back end did not respond.
	refusedFor = 5 * time.Second
	// maxDecisions bounds the decisions that an edge remembers, to about 20 MB. At the limit, a new
	// decision evicts random older ones.
	maxDecisions = 100_000
	// questionRate and questionBurst bound the questions that one user's commands cause, so
	// that nobody can use up Config.InFlight.
	questionRate  = 10 // per second
	questionBurst = 40
)

// ConnectPolicy returns the policy for questions without a room.
func (c *Check) ConnectPolicy() string {
	if c == nil {
		return Off
	}
	return c.cfg.Connect
}

// Known returns the decision for a command under an admission policy, if the back end need not
// be asked.
func (c *Check) Known(policy string, q Query) (refusal *protocol.Error, known bool) {
	refusal, known = c.decideWithoutBackend(policy)
	if known {
		return refusal, true
	}
	return c.decisions.find(q, time.Now())
}

// Admit returns nil if the user is admitted, or else the refusal. Without a remembered decision, it queries the back end
// and waits. Callers with the same question share one request.
func (c *Check) Admit(ctx context.Context, policy string, q Query) *protocol.Error {
	if refusal, known := c.Known(policy, q); known {
		return refusal
	}

	r, first := c.decisions.await(q)
	if first {
		c.fetchDecision(context.WithoutCancel(ctx), policy, q) // others may wait for it too
	}

	select {
	case <-r.done:
		return r.refusal
	case <-ctx.Done():
		return &protocol.Error{Code: protocol.Unavailable, Message: "the admission service gave no valid answer in time; try again", RetryAfter: 1000}
	}
}

// Invalidate makes the user's next command in a room ask the back end again.
func (c *Check) Invalidate(user, room string) {
	if c == nil {
		return
	}
	c.decisions.mu.Lock()
	defer c.decisions.mu.Unlock()
	delete(c.decisions.latest, subject{user, room})
}

// fetchDecision makes the request that callers of Admit wait for.
func (c *Check) fetchDecision(ctx context.Context, policy string, q Query) {
	then := func(refusal *protocol.Error) { c.decisions.resolve(q, refusal) }
	if refusal, known := c.Known(policy, q); known { // an earlier request has just ended
		then(refusal)
		return
	}
	if ok, wait := c.users.Allow(q.User, time.Now()); !ok {
		then(&protocol.Error{Code: protocol.RateLimited, Message: "you use too many rooms that need an admission check; slow down", RetryAfter: wait.Milliseconds() + 1})
		return
	}
	c.request(ctx, policy, q, then)
}

// decisions are the back end's latest responses, and the requests that callers of Admit wait for.
type decisions struct {
	mu      sync.Mutex // guards the fields below
	latest  map[subject]decision
	peak    shrink.Peak // of latest
	pending map[decisionKey]*request
}

type subject struct{ user, room string }

// decisionKey has every part of a query that the back end's response may depend on.
type decisionKey struct {
	subject
	claimsHash uint64
}

var claimsSeed = maphash.MakeSeed()

// claimsHash returns a hash of the role and the tags.
func (q *Query) claimsHash() uint64 {
	sum := maphash.Comparable(claimsSeed, q.Role)
	for _, tag := range q.Tags {
		sum = maphash.Comparable(claimsSeed, [2]uint64{sum, maphash.String(claimsSeed, tag)})
	}
	return sum
}

type decision struct {
	claimsHash uint64 // it applies only to the role and tags that the back end was told
	reason     string // why the user is refused; empty: admitted
	until      time.Time
}

type request struct {
	done    chan struct{}
	refusal *protocol.Error // set before done is closed; shared, never changed
}

func (d *decisions) find(q Query, now time.Time) (refusal *protocol.Error, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch cached := d.latest[subject{q.User, q.Room}]; {
	case !now.Before(cached.until), cached.claimsHash != q.claimsHash():
		return nil, false
	case cached.reason != "":
		return denial(cached.reason), true
	}
	return nil, true
}

// remember caches a decision. An empty reason means that the user is admitted.
func (d *decisions) remember(q Query, reason string, until time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.latest == nil {
		d.latest = make(map[subject]decision)
	}

	// Check two random entries for eviction on each insertion. That keeps the share of expired entries below half.
	looked := 0
	now := time.Now()
	for key, cached := range d.latest {
		if len(d.latest) >= maxDecisions || now.After(cached.until) {
			delete(d.latest, key)
		}
		looked++
		if looked == 2 {
			break
		}
	}

	d.latest[subject{q.User, q.Room}] = decision{q.claimsHash(), reason, until}
}

// Sweep evicts the decisions and the rate limits that have ended.
func (c *Check) Sweep(now time.Time) {
	c.users.Sweep(now)

	d := &c.decisions
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, cached := range d.latest {
		if now.After(cached.until) {
			shrink.Delete(&d.latest, &d.peak, key)
		}
	}
}

// await returns the request for a question. If first is true, the caller has to make it, and
// to call resolve.
func (d *decisions) await(q Query) (r *request, first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	key := decisionKey{subject{q.User, q.Room}, q.claimsHash()}
	r = d.pending[key]
	if r != nil {
		return r, false
	}

	if d.pending == nil {
		d.pending = make(map[decisionKey]*request)
	}
	r = &request{done: make(chan struct{})}
	d.pending[key] = r
	return r, true
}

func (d *decisions) resolve(q Query, refusal *protocol.Error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	key := decisionKey{subject{q.User, q.Room}, q.claimsHash()}
	d.pending[key].refusal = refusal
	close(d.pending[key].done)
	delete(d.pending, key)
}
