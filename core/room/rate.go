package room

import "github.com/barrage-im/barrage/protocol/rpc"

// A room at its publish rate has an allowance for messages with priority: a share of its rate and burst, and at least
// these minimums. Moderators may use only half of the burst, so that the rest is left for reserved kinds.
const (
	allowanceShare    = 4
	minAllowanceRate  = 5
	minAllowanceBurst = 20
)

func priorityOf(l *lane, p *rpc.PublishView, level uint32) rpc.Priority {
	switch {
	case level < rpc.LevelOverload:
		return rpc.PriorityChat
	case l.ofLeader(): // a moderator has approved it
		return rpc.PriorityOf(rpc.Rank_MODERATOR, p.Reserved)
	}
	return rpc.PriorityOf(rpc.Rank(p.Rank), p.Reserved)
}

// takeToken counts a publish for the room's rate. If that is used up, it returns how long to wait, in ms.
func (r *room) takeToken(now int64, priority rpc.Priority) (wait int64) {
	rate, full := int64(r.policy.PublishRate), 1000*int64(r.policy.PublishBurst)
	extraRate, extra := max(rate/allowanceShare, minAllowanceRate), max(full/allowanceShare, 1000*minAllowanceBurst)
	gone := min(now-r.tokensAt, full+extra) // enough to refill both at any rate
	r.tokens, r.tokensAt = min(full, r.tokens+gone*rate), now
	r.allowanceUsed = max(r.allowanceUsed-max(gone, 0)*extraRate, 0)
	switch {
	case r.tokens >= 1000:
		r.tokens -= 1000
	case r.allowanceUsed+1000 <= extra*int64(priority)/int64(rpc.PriorityReserved):
		r.allowanceUsed += 1000
	default:
		return (1000 - r.tokens + rate - 1) / rate
	}
	return 0
}

// packTokens returns both counters as the one number that a room's record has for them. Below rpc.LevelOverload its
// upper half is 0.
func (r *room) packTokens() uint64 { return uint64(r.allowanceUsed)<<32 | uint64(r.tokens) }

func (r *room) unpackTokens(n uint64) { r.allowanceUsed, r.tokens = int64(n>>32), int64(uint32(n)) }
