package raftnet

import (
	"testing"
	"time"
)

func TestFollowerLag(t *testing.T) {
	start := time.Unix(1000, 0)

	// The leader applies ten entries in a second, and sends one heartbeat. Each case runs for a minute.
	for _, tc := range []struct {
		name     string
		match    func(second uint64) uint64
		offline  uint64 // seconds for which its heartbeats fail at first
		min, max time.Duration
	}{
		{name: "keeps up", match: func(second uint64) uint64 { return 10 * second }},
		{name: "always a little behind", match: func(second uint64) uint64 { return 10*second - 5 }, max: 2 * time.Second},
		{name: "answers heartbeats, but gets no entries", match: func(uint64) uint64 { return 10 }, min: 59 * time.Second, max: time.Minute},
		{name: "has returned, and lacks what it missed", match: func(uint64) uint64 { return 100 }, offline: 59, min: 50 * time.Second, max: time.Minute},
		{name: "has returned, and caught up", match: func(second uint64) uint64 { return 600 * (second / 60) }, offline: 59},
	} {
		var follower Follower
		var now time.Time
		for second := uint64(1); second <= 60; second++ {
			now = start.Add(time.Duration(second) * time.Second)
			follower.ObserveLeader(10*second, now)
			follower.Match = tc.match(second)
			follower.Unreachable = second <= tc.offline
		}

		if lag := follower.Lag(now); lag < tc.min || lag > tc.max {
			t.Errorf("%s: got a lag of %v, want %v to %v", tc.name, lag, tc.min, tc.max)
		}
	}
}
