package heartbeat_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// A client that reconnects ends up in the same state as one that stays connected, because its
// saved state is complete. That state assumes that a heartbeat in flight arrives.
func TestReconnectKeepsState(t *testing.T) {
	const unit = 2 * time.Minute // of the time that clients keep
	r, nothing := heartbeat.RulesFor(idle.TCP, false, 0, 0), heartbeat.Estimate{}
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		now := start.Truncate(unit)
		idleTimeout := time.Duration(random.Int64N(int64(time.Hour)))
		l := heartbeat.Begin(r, nothing, heartbeat.Saved{}, random.IntN(2) == 0, now)
		l.Plan(r, nothing, now, 0)
		for beat := range 80 {
			silence := l.Interval()
			now = now.Add(unit * time.Duration(random.IntN(200)))
			if random.IntN(20) == 0 {
				idleTimeout = time.Duration(random.Int64N(int64(time.Hour)))
			}
			if silence >= idleTimeout {
				f := heartbeat.Failure{Silence: silence, Ping: heartbeat.Silent}
				back := heartbeat.Begin(r, nothing, l.Saved(r, now), false, now)
				_, a := l.Failed(r, f, now)
				if _, b := back.Failed(r, f, now); a != b {
					t.Fatalf("beat %d: its class hears of %+v, and of %+v after a new connection", beat, a, b)
				}
				if a, b := l.Plan(r, nothing, now, 0.5), back.Plan(r, nothing, now, 0.5); a != b {
					t.Fatalf("beat %d: the interval is %v, and %v after a new connection", beat, a, b)
				}
				continue
			}
			l.Sent(silence)
			planned, kept := l.Plan(r, nothing, now, 0.5), l.Saved(r, now)
			l.Acked(r, 0, now)
			// The report to the class is recorded only when the ack arrives.
			if after := l.Saved(r, now); after.Proven != kept.Proven || after.Dead != kept.Dead {
				t.Fatalf("beat %d: the client keeps %+v, and %+v once it has answered", beat, kept, after)
			}
			if again := l.Plan(r, nothing, now, 0.5); again != planned {
				t.Fatalf("beat %d: %v was planned, and %v after the answer", beat, planned, again)
			}
			back := heartbeat.Begin(r, nothing, l.Saved(r, now), false, now)
			if got := back.Plan(r, nothing, now, 0.5); got != planned || back.Prober() != l.Prober() {
				t.Fatalf("beat %d: the interval is %v, and %v after a new connection", beat, planned, got)
			}
			again := l // the next one is acknowledged on either
			again.Sent(planned)
			back.Sent(planned)
			if a, b := again.Acked(r, 0, now), back.Acked(r, 0, now); a != b {
				t.Fatalf("beat %d: its class hears of %+v, and of %+v after a new connection", beat, a, b)
			}
		}
	}
}

func TestRestoreRejectsImpossibleState(t *testing.T) {
	r := heartbeat.RulesFor(idle.TCP, false, 0, 0)
	for name, test := range map[string]struct{ brought, want heartbeat.Saved }{
		"more than the cap":     {heartbeat.Saved{Proven: 5 * time.Hour}, heartbeat.Saved{Proven: r.Cap}},
		"less than the floor":   {heartbeat.Saved{Proven: time.Second}, heartbeat.Saved{Proven: r.Floor}},
		"died before it lived":  {heartbeat.Saved{Proven: 280 * time.Second, Dead: 200 * time.Second}, heartbeat.Saved{Proven: 280 * time.Second}},
		"died below the floor":  {heartbeat.Saved{Proven: time.Second, Dead: 2 * time.Second}, heartbeat.Saved{Proven: r.Floor}},
		"what an edge has said": {heartbeat.Saved{Proven: 280 * time.Second, Dead: 300 * time.Second}, heartbeat.Saved{Proven: 280 * time.Second, Dead: 300 * time.Second}},
	} {
		l := heartbeat.Begin(r, heartbeat.Estimate{}, test.brought, false, start)
		if got := l.Saved(r, start); got.Proven != test.want.Proven || got.Dead != test.want.Dead {
			t.Errorf("%s: %+v, want %+v", name, got, test.want)
		}
	}
}
