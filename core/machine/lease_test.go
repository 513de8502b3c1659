package machine_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/machine"
)

func TestLeaseRenewalIsDelayedOnlyWhenFresh(t *testing.T) {
	for _, c := range []struct {
		ttl, left int64
		want      time.Duration
	}{
		{15_000, 10_000, 500 * time.Millisecond},
		{3_000, 2_000, 100 * time.Millisecond},
		{600_000, 400_000, 500 * time.Millisecond},
		{15_000, 7_500, 0},
		{15_000, -1, 0},
		{0, 15_000, 0},
	} {
		if got := machine.RenewalWait(c.ttl, c.left); got != c.want {
			t.Errorf("%d of %d ms are left: the wait is %v, want %v", c.left, c.ttl, got, c.want)
		}
	}
}
