package policy

import "github.com/barrage-im/barrage/protocol/rpc"

// A Bucket is the token bucket of a room's publish rate. Its unit is a thousandth of a publish.
type Bucket struct {
	tokens        int64 // 0 <= tokens <= 1000*publish_burst
	allowanceUsed int64
	tokensAt      int64 // when both were last updated
}

// NewBucket returns a full bucket.
func NewBucket(p *rpc.Policy, now int64) Bucket {
	return Bucket{tokens: 1000 * int64(p.PublishBurst), tokensAt: now}
}

// Take counts a publish for the room's rate. If that is used up, it returns how long to wait, in ms.
func (b *Bucket) Take(p *rpc.Policy, now int64, priority rpc.Priority) (wait int64) {
	rate := int64(p.PublishRate)
	capacity := 1000 * int64(p.PublishBurst)
	allowanceRate, allowance := rpc.Allowance(p)

	// A rate in publishes per second is also one in thousandths per millisecond, so no conversion is needed.
	elapsed := min(now-b.tokensAt, capacity+allowance) // enough to refill both at any rate
	b.tokens = min(capacity, b.tokens+elapsed*rate)
	b.tokensAt = now
	b.allowanceUsed = max(b.allowanceUsed-max(elapsed, 0)*allowanceRate, 0)

	// Priorities are 0 for chat, 1 for moderators and 2 for reserved kinds. So they may use none, half or all of the
	// allowance. What moderators may not use is left for reserved kinds.
	switch {
	case b.tokens >= 1000:
		b.tokens -= 1000
	case b.allowanceUsed+1000 <= allowance*int64(priority)/int64(rpc.PriorityReserved):
		b.allowanceUsed += 1000
	default:
		// The time until there is a whole token, rounded up.
		return (1000 - b.tokens + rate - 1) / rate
	}
	return 0
}

// Pack returns the stored form. Below rpc.LevelOverload, the upper half of counters is 0.
func (b *Bucket) Pack() (counters, at uint64) {
	return uint64(b.allowanceUsed)<<32 | uint64(b.tokens), uint64(b.tokensAt)
}

// UnpackBucket is the inverse of Bucket.Pack.
func UnpackBucket(counters, at uint64) Bucket {
	return Bucket{tokens: int64(uint32(counters)), allowanceUsed: int64(counters >> 32), tokensAt: int64(at)}
}
