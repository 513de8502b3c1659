package heartbeat_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
)

func TestFailuresAreClassified(t *testing.T) {
	const minute, fast, slow = time.Minute, time.Second, time.Minute
	for _, test := range []struct {
		failure heartbeat.Failure
		want    heartbeat.Verdict
		label   string
		dead    bool
	}{
		{heartbeat.Failure{}, heartbeat.Alive, "alive", false},
		{heartbeat.Failure{Silence: minute, Ping: heartbeat.Acked}, heartbeat.Revived, "revived", true},
		{heartbeat.Failure{Silence: minute, Ping: heartbeat.Reset, Reconnect: fast}, heartbeat.Refused, "refused", true},
		{heartbeat.Failure{Silence: minute, Ping: heartbeat.Silent, Reconnect: fast}, heartbeat.Expired, "expired", true},
		{heartbeat.Failure{Silence: minute, Ping: heartbeat.NoPing, Reconnect: fast}, heartbeat.Disconnected, "cut", true},
		{heartbeat.Failure{Silence: minute, Ping: heartbeat.Silent, Reconnect: slow}, heartbeat.Outage, "outage", false},
		{heartbeat.Failure{Silence: minute, Ping: heartbeat.Reset, Reconnect: slow}, heartbeat.Outage, "outage", false},
		{heartbeat.Failure{Silence: minute, Ping: heartbeat.Silent, Reconnect: fast, OtherNetwork: true}, heartbeat.Moved, "moved", false},
		{heartbeat.Failure{Silence: minute, Ping: heartbeat.Reset, Reconnect: fast, OtherServer: true}, heartbeat.Closed, "closed", false},
	} {
		got := test.failure.Classify()
		if got != test.want || got.String() != test.label || got.Dead() != test.dead {
			t.Errorf("%+v is %q (dead: %v), want %q", test.failure, got, got.Dead(), test.want)
		}
	}
	if heartbeat.Verdict(99).String() != "unknown" {
		t.Error("a verdict of another version has no name")
	}
}

func TestBracketMovesOnlyOnLoss(t *testing.T) {
	c := newClient(280 * time.Second)
	c.settle(t)
	for range 5 {
		f := heartbeat.Failure{Silence: c.tracker.Interval(), Ping: heartbeat.Silent, Reconnect: time.Minute}
		c.connect(f) // the network was unavailable
		c.near(t, c.idleTimeout)
	}
}
