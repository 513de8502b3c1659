package rooms

import (
	"fmt"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func fan(i int) *auth.Claims {
	claims := member()
	claims.User = fmt.Sprint("fan", i)
	return claims
}

// fillRoom lowers the lobby's rate limit to one message a second, and publishes until core has refused one. It returns
// the seq of the message that was stored.
func (f *fixture) fillRoom(change func(*rpc.Policy)) uint64 {
	f.setPolicy(func(p *rpc.Policy) {
		p.PublishRate = 1
		p.PublishBurst = 1
		change(p)
	})
	first := f.send(fan(0), Post{Key: []byte("first")})
	f.wantCode(first.Err, protocol.OK)
	f.wantCode(f.send(fan(1), Post{}).Err, protocol.RateLimited)
	return first.Seq
}

func TestFullRoomRefusesAtTheEdge(t *testing.T) {
	for name, level := range map[string]uint32{"with senders": rpc.LevelSenders, "without": rpc.LevelOverload} {
		withService(t, "waits grow, and the log stays clean, "+name, func(f *fixture) {
			f.setLevel(level)
			f.fillRoom(func(*rpc.Policy) {})
			logged := f.core.Publishes()

			var previousWait int64
			for i := range 5 {
				err := f.send(fan(2+i), Post{}).Err
				f.wantCode(err, protocol.RateLimited)
				if err.RetryAfter <= previousWait {
					f.t.Errorf("refusal %d names a wait of %d ms, want more than %d", i, err.RetryAfter, previousWait)
				}
				previousWait = err.RetryAfter
			}

			if got := f.core.Publishes() - logged; got != 0 {
				f.t.Errorf("%d refused messages have entered the log", got)
			}
		})
	}

	withService(t, "also the retries in slow mode", func(f *fixture) {
		f.fillRoom(func(p *rpc.Policy) { p.SlowModeMs = 30_000 })
		logged := f.core.Publishes()

		f.wantCode(f.send(fan(1), Post{}).Err, protocol.RateLimited)

		if got := f.core.Publishes() - logged; got != 0 {
			f.t.Errorf("%d refused messages have entered the log", got)
		}
	})

	withService(t, "an admitted retry gets its seq, and uses up nothing", func(f *fixture) {
		seq := f.fillRoom(func(*rpc.Policy) {})
		time.Sleep(time.Second)

		if retry := f.send(fan(0), Post{Key: []byte("first")}); retry.Seq != seq || !retry.Duplicate {
			f.t.Errorf("the retry got %+v, want seq %d as a duplicate", retry, seq)
		}
		f.wantCode(f.send(fan(1), Post{}).Err, protocol.OK)
	})

	withService(t, "moderators keep their allowance", func(f *fixture) {
		f.fillRoom(func(*rpc.Policy) {})

		f.wantCode(f.send(moderator(), Post{}).Err, protocol.OK)
	})
}
