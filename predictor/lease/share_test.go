package lease

import (
	"testing"
	"testing/synctest"
	"time"

	coordination "k8s.io/api/coordination/v1"
)

func TestFollowerPublishesLoadBeforeItSettles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		a := s.candidate("a")
		until(t, "the first leads", a.Leads)
		time.Sleep(50 * time.Millisecond)
		b := s.candidate("b")
		a.load.Store(900)
		for range 1000 {
			time.Sleep(time.Millisecond)
			if settled, floor := a.shared.Settled(), b.shared.Floor(); settled > floor {
				t.Fatalf("the leader scales for %v while the follower publishes %v", settled, floor)
			}
		}
		if got := a.shared.Settled(); got != 900 {
			t.Fatalf("settled at %v", got)
		}
		a.stop()
		s.change(func(l *coordination.Lease) {
			l.Spec.HolderIdentity, l.Spec.LeaseDurationSeconds = new("older version"), new(int32(3600))
			l.Annotations[loadAnnotation] = "a 900"
		})
		for _, want := range []float64{900, 0} {
			time.Sleep(15 * time.Second)
			if got := b.shared.Floor(); got != want {
				t.Errorf("after the leader left: %v, want %v", got, want)
			}
		}
	})
}
