package core

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/replica"
)

func TestNodeGivesUpOnlyIfItKeepsFindingAnotherCluster(t *testing.T) {
	now := time.Now()
	timer := newStrayTimer(time.Second, now)

	for _, attempt := range []struct {
		name      string
		after     time.Duration
		err       error
		hasLeader bool
		want      bool
	}{
		{name: "the peers are still starting", after: time.Second, err: replica.ErrOtherCluster},
		{name: "a peer responds", after: time.Minute, err: replica.ErrNotLeader},
		{name: "that peer restarts", after: time.Second, err: replica.ErrOtherCluster},
		{name: "there is a leader", after: time.Minute, err: replica.ErrOtherCluster, hasLeader: true},
		{name: "the leader is lost", after: time.Second, err: replica.ErrOtherCluster},
		{name: "no peer returns", after: time.Minute, err: replica.ErrOtherCluster, want: true},
	} {
		now = now.Add(attempt.after)
		if got := timer.observe(attempt.err, attempt.hasLeader, now); got != attempt.want {
			t.Errorf("%s: gives up = %t, want %t", attempt.name, got, attempt.want)
		}
	}
}
