package upstream

import (
	"maps"
	"math"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// The lowest limit of refusalLimits, so that the senders in a slow room learn at once why they are refused.
const (
	minRefusalRate  = 100 // per second
	minRefusalBurst = 200
)

// refusalLimits bound the publishes of each room that core will probably not store: look-ups of refused messages, and
// messages that come too soon for slow mode. Each costs core as much as a message, and a crowd can send one for each
// viewer. The excess is told to come back, like that of a full room. Like the lane, this is pure code.
type refusalLimits struct {
	byRoom  map[string]*throttle
	sweptAt time.Time
}

// admit takes a token for a publish with a RefusalPolicy. Without one, it returns the refusal.
func (ls *refusalLimits) admit(p *Publish, now time.Time) *protocol.Error {
	if p.RefusalPolicy == nil || p.Admission.countedAsRefusal {
		return nil
	}
	t := ls.throttleOf(p.Room, now)
	if t == nil {
		return nil
	}

	rate := max(p.RefusalPolicy.GetPublishRate(), minRefusalRate)
	burst := max(p.RefusalPolicy.GetPublishBurst(), minRefusalBurst)
	t.refillAt(float64(rate), float64(burst), now)
	if t.tokens < 1 {
		return &protocol.Error{Code: protocol.RateLimited, Message: RoomAtRateLimit, RetryAfter: t.refuse(p, now)}
	}

	t.tokens--
	p.Admission.countedAsRefusal = true
	return nil
}

// throttleOf returns a room's throttle, or nil if there are too many.
func (ls *refusalLimits) throttleOf(room string, now time.Time) *throttle {
	if now.Sub(ls.sweptAt) >= throttleLinger {
		ls.sweptAt = now
		maps.DeleteFunc(ls.byRoom, func(_ string, t *throttle) bool {
			return now.After(t.neededUntil) && now.Sub(t.updatedAt) >= throttleLinger
		})
	}

	t := ls.byRoom[room]
	if t == nil && len(ls.byRoom) < maxThrottles {
		if ls.byRoom == nil {
			ls.byRoom = make(map[string]*throttle)
		}
		t = &throttle{share: 1, tokens: math.Inf(1), updatedAt: now} // the first refill reduces the tokens to the burst
		ls.byRoom[room] = t
	}
	return t
}
