package rooms

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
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

func TestCrowdOfRefusalsIsBounded(t *testing.T) {
	const fans = 3000
	for name, c := range map[string]struct {
		prepare func(*fixture)
		want    protocol.Code
	}{
		"blocked": {func(f *fixture) { f.configure(&wire.Settings{Words: []string{"goal"}}) }, protocol.Blocked},
		"slow mode": {func(f *fixture) {
			f.setPolicy(func(p *rpc.Policy) { p.SlowModeMs = 600_000 })
			for i := range fans {
				f.wantCode(f.send(fan(i), Post{Key: []byte("earlier")}).Err, protocol.OK)
			}
		}, protocol.SlowMode},
	} {
		withService(t, name, func(f *fixture) {
			c.prepare(f)
			f.send(member(), Post{}) // the edge learns the room's settings
			f.setPolicy(func(p *rpc.Policy) {
				p.PublishRate = 500
				p.PublishBurst = 1000
			})
			time.Sleep(10 * time.Second)
			logged := f.core.Publishes()

			// Each fan retries as the SDKs do, until it gets the real reason.
			var attempts atomic.Int64
			var crowd sync.WaitGroup
			for i := range fans {
				crowd.Go(func() {
					for {
						attempts.Add(1)
						err := f.send(fan(i), Post{Text: []byte("goal")}).Err
						if err == nil || err.Code != protocol.RateLimited {
							f.wantCode(err, c.want)
							return
						}
						time.Sleep(time.Duration(err.RetryAfter) * time.Millisecond)
					}
				})
			}

			time.Sleep(time.Second)
			if got := f.core.Publishes() - logged; got > 1600 {
				f.t.Errorf("%d refusals have entered the log in a second, want about the room's burst and rate", got)
			}
			crowd.Wait()
			if got := attempts.Load(); got > 2*fans {
				f.t.Errorf("%d messages took %d attempts", fans, got)
			}
		})
	}
}

// A rate_limited would delay the moderator's later messages too, until the crowd has been served.
func TestModeratorDoesNotWaitForACrowdOfRefusals(t *testing.T) {
	withService(t, "too large", func(f *fixture) {
		f.setPolicy(func(p *rpc.Policy) {
			p.MessageBytes = 100
			p.PublishRate = 1
			p.PublishBurst = 1
		})
		tooLarge := Post{Text: bytes.Repeat([]byte("x"), 101)}

		var last *protocol.Error
		for i := range 300 {
			last = f.send(fan(i), tooLarge).Err
		}
		f.wantCode(last, protocol.RateLimited)

		f.wantCode(f.send(moderator(), tooLarge).Err, protocol.TooLarge)
	})
}
