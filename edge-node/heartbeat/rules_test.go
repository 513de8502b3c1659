package heartbeat_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

func TestRulesKeepWithinWhatWorks(t *testing.T) {
	const hour = time.Hour
	for name, test := range map[string]struct {
		transport  idle.Transport
		floor, cap time.Duration
		want       heartbeat.Rules
	}{
		"defaults":                     {idle.TCP, 0, 0, heartbeat.Rules{Floor: heartbeat.DefaultFloor, Cap: heartbeat.DefaultCap, Search: true}},
		"QUIC is forgotten sooner":     {idle.QUIC, 0, hour, heartbeat.Rules{Floor: heartbeat.DefaultFloor, Cap: heartbeat.QUICCap, Search: true}},
		"and so is WebTransport":       {idle.WebTransport, 0, 0, heartbeat.Rules{Floor: heartbeat.DefaultFloor, Cap: heartbeat.QUICCap, Search: true}},
		"a floor of nearly nothing":    {idle.TCP, time.Millisecond, hour, heartbeat.Rules{Floor: heartbeat.MinFloor, Cap: hour, Search: true}},
		"a floor beyond all":           {idle.TCP, 99 * hour, 0, heartbeat.Rules{Floor: heartbeat.MaxCap, Cap: heartbeat.MaxCap, Search: true}},
		"a cap below the floor":        {idle.TCP, 2 * time.Minute, time.Minute, heartbeat.Rules{Floor: 2 * time.Minute, Cap: 2 * time.Minute, Search: true}},
		"a cap beyond all":             {idle.WebSocket, 0, 99 * hour, heartbeat.Rules{Floor: heartbeat.DefaultFloor, Cap: heartbeat.MaxCap, Search: true}},
		"a floor above the cap of UDP": {idle.QUIC, 10 * time.Minute, 0, heartbeat.Rules{Floor: 10 * time.Minute, Cap: 10 * time.Minute, Search: true}},
	} {
		if got := heartbeat.RulesFor(test.transport, false, test.floor, test.cap); got != test.want {
			t.Errorf("%s: %+v, want %+v", name, got, test.want)
		}
	}
}

// With a floor of two minutes, no heartbeat comes earlier, even in the foreground.
func TestFloorAppliesInForeground(t *testing.T) {
	const floor = 2 * time.Minute
	r := heartbeat.RulesFor(idle.TCP, false, floor, 0)
	l := heartbeat.Begin(r, heartbeat.Estimate{}, heartbeat.Saved{}, false, start)
	l.SetMode(heartbeat.Foreground)
	if got := l.Plan(r, heartbeat.Estimate{}, start, 0); got < floor*9/10 {
		t.Errorf("the interval is %v", got)
	}
}
