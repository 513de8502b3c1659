package backend

import (
	"testing"
	"time"
)

func TestBreakerTranscript(t *testing.T) {
	var b breaker
	now := time.Unix(0, 0)
	call := func(recordResponse bool) bool {
		allowed, probe := b.allow(now)
		if allowed {
			b.done(recordResponse, probe, now)
		}
		return allowed
	}
	for range 100 { // never breakAfter failures in a row
		for range breakAfter - 1 {
			if !call(false) {
				t.Fatal("the breaker opened too early")
			}
		}
		call(true)
	}
	for range breakAfter {
		call(false)
	}
	if call(true) || b.wait(now) != minBreak {
		t.Fatalf("the breaker did not open after %d failures", breakAfter)
	}
	for cooldown := minBreak; cooldown < 4*maxBreak; cooldown *= 2 {
		now = now.Add(min(cooldown, maxBreak) - time.Millisecond)
		if allowed, _ := b.allow(now); allowed {
			t.Fatalf("a call was allowed before the pause of %s was over", cooldown)
		}
		now = now.Add(time.Millisecond)
		_, probe := b.allow(now)
		b.gaveUp(false) // calls from before the cooldown end while the probe runs
		b.done(false, false, now)
		if again, _ := b.allow(now); !probe || again {
			t.Fatal("after the pause, exactly one call must be allowed")
		}
		b.done(false, true, now)
	}
	now = now.Add(maxBreak)
	if allowed, _ := b.allow(now); !allowed {
		t.Fatal("no call was allowed after the pause")
	}
	b.gaveUp(true)
	if allowed, _ := b.allow(now); !allowed || !b.done(true, true, now) {
		t.Fatal("a cancelled call has changed the breaker's state")
	}
	for range 10 {
		if !call(true) {
			t.Fatal("the breaker did not close")
		}
	}
}
