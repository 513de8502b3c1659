package hub

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestMoreReadsRunAtOnceOnlyIfCoreIsFar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		w := &readWindow{near: 2, freed: make(chan struct{}, 1)}
		for _, c := range []struct {
			why        string
			idle, read time.Duration
			want       int
		}{
			{"far", 0, 150 * time.Millisecond, 60},
			{"near", 0, time.Millisecond, 2},
			{"near and busy", 0, time.Second, 2},
			{"very far, later", 2 * distanceLasts, time.Second, 2 * maxReadFactor},
		} {
			time.Sleep(c.idle)
			w.running = 0
			w.succeeded(time.Now().Add(-c.read))
			for w.enter(ended) {
			}
			if w.running != c.want {
				t.Errorf("%s: %d reads at once, want %d", c.why, w.running, c.want)
			}
		}
	})
}
