package monitor

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m)
}

func TestClientLossReports(t *testing.T) {
	s := &Monitor{core: &upstream.Client{}}
	here := serverName(s.core.Incarnation())
	for name, c := range map[string]struct {
		lost *wire.HeartbeatLoss
		want heartbeat.Verdict
	}{
		"nothing":              {nil, heartbeat.Alive},
		"no answer":            {&wire.HeartbeatLoss{How: "silent", IntervalMs: 300_000, AwayMs: 500, Server: here}, heartbeat.Expired},
		"a reset":              {&wire.HeartbeatLoss{How: "reset", IntervalMs: 300_000, AwayMs: 500, Server: here}, heartbeat.Refused},
		"an edge that stopped": {&wire.HeartbeatLoss{How: "reset", IntervalMs: 300_000, AwayMs: 500, Server: "gone"}, heartbeat.Closed},
		"a proxy":              {&wire.HeartbeatLoss{How: "closed", IntervalMs: 60_000, AwayMs: 500, Server: here}, heartbeat.Disconnected},
		"no network":           {&wire.HeartbeatLoss{How: "silent", IntervalMs: 300_000, AwayMs: 60_000, Server: here}, heartbeat.Outage},
		"another network":      {&wire.HeartbeatLoss{How: "silent", IntervalMs: 300_000, AwayMs: 500, Moved: true, Server: here}, heartbeat.Moved},
		"a later version":      {&wire.HeartbeatLoss{How: "melted", IntervalMs: 300_000, Server: here}, heartbeat.Alive},
	} {
		f, reported := s.failureOf(c.lost)
		if got := f.Classify(); reported != (c.want != heartbeat.Alive) || reported && got != c.want {
			t.Errorf("%s: %v, %v; want %v", name, got, reported, c.want)
		}
	}
}

// Core nodes refuse measurements of a class that they do not know.
func TestTransportsHaveKnownClasses(t *testing.T) {
	for _, k := range transport.Kinds() {
		if got := idle.TransportNamed(k.Class).String(); got != k.Class {
			t.Errorf("%s has the class %q, which is measured as %s", k.Name, k.Class, got)
		}
	}
}
