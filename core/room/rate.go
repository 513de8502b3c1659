package room

import "github.com/barrage-im/barrage/protocol/rpc"

// minAllowance is the smallest allowance of a room, in messages.
const minAllowance = 5

// allowance returns how many messages with priority a room accepts while it is at its publish rate. They are a debt that
// the rate repays before other messages pass again, so the rate still bounds the room.
func allowance(policy *rpc.Policy) int64 { return max(int64(policy.PublishBurst)/2, minAllowance) }

// takeToken counts a publish for the room's rate. If that is used up, it returns how long to wait, in ms.
func (r *room) takeToken(now int64, priority bool) (wait int64) {
	rate, full := int64(r.policy.PublishRate), 1000*int64(r.policy.PublishBurst)
	if gone := now - r.tokensAt; gone > (full-min(r.tokens, 0))/rate {
		r.tokens = full
	} else {
		r.tokens = min(full, r.tokens+gone*rate)
	}
	r.tokensAt = now
	needed := int64(1000)
	if priority {
		needed -= 1000 * allowance(r.policy.Policy)
	}
	if r.tokens < needed {
		return (needed - r.tokens + rate - 1) / rate
	}
	r.tokens -= 1000
	return 0
}
