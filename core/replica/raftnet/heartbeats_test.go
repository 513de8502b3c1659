package raftnet

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestHeartbeatsAreSentTogether(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name  string
		pause time.Duration // between a heartbeat and Raft's next one
		want  []time.Duration
	}{
		{"a near follower", 110 * ms, []time.Duration{250 * ms, 500 * ms, 750 * ms}},
		{"another one", 190 * ms, []time.Duration{250 * ms, 500 * ms, 750 * ms}},
		{"a distant follower waits no longer", 400 * ms, []time.Duration{400 * ms, 800 * ms, 1200 * ms}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBeats(time.Now(), time.Second, nil)
			var sent []time.Duration
			for range c.want {
				time.Sleep(c.pause)
				b.wait("f")
				sent = append(sent, time.Since(b.origin))
			}
			if !slices.Equal(sent, c.want) {
				t.Errorf("%s: sent at %v, want %v", c.name, sent, c.want)
			}
		})
	}
}

func TestHeartbeatsAreNotDelayedWhileAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBeats(time.Now(), time.Second, nil)
		go b.wait("waiting")
		synctest.Wait()
		first, second := b.hurry(), b.hurry()
		first()
		b.wait("f")
		synctest.Wait()
		if waited := time.Since(b.origin); waited != 0 || len(b.sent) != 2 {
			t.Errorf("%d heartbeats were sent after %s; want 2, at once", len(b.sent), waited)
		}
		second()
		b.wait("f")
		if time.Since(b.origin) != b.interval {
			t.Errorf("the next one was sent after %s", time.Since(b.origin))
		}
	})
}
