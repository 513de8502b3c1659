package upstream

import (
	"maps"
	"math"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Once core has refused a publish because its room is at the rate limit, the edge refuses the excess itself. It admits
// its share of the room's rate, which the leader derives from the offers of all edges (package demand). Refused senders
// are told different times to come back, so that most of them need one retry. See
// docs/adr/0088-edges-share-the-rate-of-a-full-room.md.

const (
	// throttleLinger is how long a room stays throttled after the last refused sender was due.
	throttleLinger = 5 * time.Second
	// reportEvery is the longest time between two reports of offers, while publishes are being refused.
	reportEvery = 500 * time.Millisecond
	// maxThrottles bounds the throttled rooms of a lane. In further ones, core refuses the excess.
	maxThrottles = 4096

	// overbooking is how much faster senders are told to return than they can be admitted. Some never return, and some
	// SDKs wait up to half as long again as they are told. Without it, the room would not reach its rate.
	overbooking = 1.25
	// retryMargin is what a retry needs after its wait: the SDK's jitter, and the way to core.
	retryMargin = 750 * time.Millisecond
	// lastChanceAbove is the time left before its deadline above which a publish is told to try once more, even if the
	// senders before it need all of that time.
	lastChanceAbove = 5 * time.Second
)

// throttles are the rooms of a lane that are at their rate limit. Like the lane, they are pure code.
type throttles struct {
	byKey      map[string]*throttle // by rpc.HoldKey: each priority has its own limit
	unreported []*throttle          // those with offers
	reportedAt time.Time
	sweptAt    time.Time
}

// A throttle is a token bucket for this edge's share of a room's rate.
type throttle struct {
	key    string
	share  float64 // of the room's rate and burst; 0 < share <= 1
	offers uint32  // since the last report

	rate      float64 // publishes per second that this edge may send
	tokens    float64
	waiting   float64   // refused senders whose retry is not due yet
	updatedAt time.Time // of the three fields above

	neededUntil time.Time
	spread      float64 // in [0, 1); spreads the last chances evenly
}

// An Admission has the tokens that a publish has taken. laneSet.mu guards the throttle.
type Admission struct {
	throttle         *throttle // of its room's rate; nil: none
	countedAsRefusal bool      // it has passed refusalLimits
}

// admit takes a token for a publish, if its room is throttled. Without one, it returns the refusal.
func (ts *throttles) admit(o *op, now time.Time) *protocol.Error {
	if len(ts.byKey) == 0 || o.publish.Policy == nil || o.publish.Admission.throttle != nil {
		return nil
	}
	t := ts.byKey[rpc.HoldKey(o.room, o.priority)]
	if t == nil || now.After(t.neededUntil) {
		return nil
	}

	ts.countOffer(t)
	t.refill(o, now)
	if t.tokens < 1 {
		return &protocol.Error{Code: protocol.RateLimited, Message: RoomAtRateLimit, RetryAfter: t.refuse(&o.publish, now)}
	}

	t.tokens--
	o.publish.Admission.throttle = t
	return nil
}

// RoomAtRateLimit is what a client is told. It says nothing about earlier attempts, one of which may have been stored.
const RoomAtRateLimit = "this room has reached its message rate limit; send the message again after retry_after_ms"

// refund returns the token of a publish that has not counted for the room's rate.
func (a *Admission) refund() {
	if a.throttle != nil {
		a.throttle.tokens++
		a.throttle = nil
	}
}

// observe learns from core's result for a publish. It gives a refusal for the room's rate the time until the sender's
// retry slot as its wait.
func (ts *throttles) observe(o *op, res *rpc.Result, now time.Time) {
	code := protocol.Code(res.GetCode())
	if code != protocol.RateLimited {
		if code != protocol.OK || res.GetDuplicate() {
			o.publish.Admission.refund()
		}
		return
	}
	if o.publish.Policy == nil {
		return
	}

	key := rpc.HoldKey(o.room, o.priority)
	t := ts.byKey[key]
	if t == nil || now.After(t.neededUntil) {
		if t = ts.begin(key, now); t == nil {
			return
		}
	}
	if o.publish.Admission.throttle == nil { // it was sent before the room was throttled
		ts.countOffer(t)
	}

	t.refill(o, now)
	res.RetryAfterMs = max(res.GetRetryAfterMs(), uint64(t.refuse(&o.publish, now)))
}

// begin throttles a room, or returns nil at the limit. Until the leader names a share, the edge assumes that it is alone.
func (ts *throttles) begin(key string, now time.Time) *throttle {
	if len(ts.byKey) >= maxThrottles {
		return nil
	}
	if ts.byKey == nil {
		ts.byKey = make(map[string]*throttle)
	}

	t := &throttle{key: key, share: 1, updatedAt: now}
	ts.byKey[key] = t
	return t
}

func (ts *throttles) countOffer(t *throttle) {
	if t.offers == 0 {
		ts.unreported = append(ts.unreported, t)
	}
	t.offers++
}

// reportOverdue reports whether offers have waited too long for a proposal to travel with.
func (ts *throttles) reportOverdue(now time.Time) bool {
	return len(ts.unreported) > 0 && now.Sub(ts.reportedAt) >= reportEvery
}

// takeOffers returns the report for the next proposal. It also drops the throttles that are no longer needed.
func (ts *throttles) takeOffers(now time.Time) (offers []*rpc.RoomOffers) {
	if len(ts.byKey) == 0 {
		return nil
	}

	for _, t := range ts.unreported {
		offers = append(offers, &rpc.RoomOffers{Key: t.key, Count: t.offers})
		t.offers = 0
	}
	ts.unreported = nil
	ts.reportedAt = now

	if now.Sub(ts.sweptAt) >= throttleLinger {
		ts.sweptAt = now
		maps.DeleteFunc(ts.byKey, func(_ string, t *throttle) bool { return now.After(t.neededUntil) })
	}
	return offers
}

// setShares stores the leader's answer to a report.
func (ts *throttles) setShares(shares []*rpc.RoomShare) {
	for _, s := range shares {
		t := ts.byKey[s.GetKey()]
		if t == nil || s.GetShare() <= 0 {
			continue
		}

		// The senders that are waiting return when they were told to, so a smaller share must not move their retry slots.
		share := min(s.GetShare(), 1)
		t.waiting *= min(share/t.share, 1)
		t.share = share
	}
}

// refill brings the bucket up to date. The limit comes from the publish, so a new policy applies at once.
func (t *throttle) refill(o *op, now time.Time) {
	policy := o.publish.Policy
	roomRate := float64(policy.GetPublishRate())
	roomBurst := float64(policy.GetPublishBurst())
	if o.priority > rpc.PriorityChat {
		rate, milliBurst := rpc.Allowance(policy)
		roomRate += float64(rate)
		roomBurst += float64(milliBurst) / 1000
	}

	t.refillAt(roomRate, roomBurst, now)
}

// refillAt is refill for a given limit of the room.
func (t *throttle) refillAt(roomRate, roomBurst float64, now time.Time) {
	t.rate = t.share * roomRate
	gained := t.rate * max(now.Sub(t.updatedAt), 0).Seconds()
	t.updatedAt = now

	// The extra token keeps a bucket with a small share from overflowing between two offers.
	t.tokens = min(t.tokens+gained, max(t.share*roomBurst, 1)+1)
	t.waiting = max(t.waiting-overbooking*gained, 0)
}

// refuse returns how long the sender of a publish should wait, in ms.
func (t *throttle) refuse(p *Publish, now time.Time) int64 {
	wait := t.nextRetrySlot(p, now)
	if until := now.Add(wait + throttleLinger); until.After(t.neededUntil) {
		t.neededUntil = until
	}
	return (wait + time.Millisecond - 1).Milliseconds()
}

// nextRetrySlot returns the time until the senders that were refused earlier have had their retry slots. A slot
// reserves nothing: it only spaces the retries.
func (t *throttle) nextRetrySlot(p *Publish, now time.Time) time.Duration {
	timeLeft := protocol.MaxPublishTimeout
	if !p.Deadline.IsZero() {
		timeLeft = p.Deadline.Sub(now)
	}

	// A sender that does not wait keeps its retry slot. Otherwise it would lengthen the waits of all others.
	sender := p.Sender
	if sender != nil && sender.refusedBy == t {
		if wait := sender.retryAt.Sub(now); wait > 0 && wait+retryMargin <= timeLeft {
			return wait
		}
	}

	seconds := min((t.waiting+1)/(overbooking*t.rate), protocol.MaxPublishTimeout.Seconds())
	wait := time.Duration(seconds * float64(time.Second))
	switch {
	case wait+retryMargin <= timeLeft:
		t.waiting++
		if sender != nil {
			sender.refusedBy = t
			sender.retryAt = now.Add(wait)
		}
		return wait

	case timeLeft > lastChanceAbove:
		// The slot would come too late, and an SDK gives up at once if it is told so. But the estimate may be wrong, so
		// the publish gets a time in the second half of what is left.
		t.spread = math.Mod(t.spread+math.Phi, 1)
		return timeLeft/2 + time.Duration(t.spread*float64(timeLeft/2-retryMargin))

	default:
		return min(wait, lastChanceAbove) // a longer wait would also delay the sender's next message
	}
}
